# Puts the tokens of root and of the handlers where the command serf looks for them.

- name: Make a directory for root's token
  ansible.builtin.file:
    path: /root/.config/serf
    state: directory
    mode: "0700"

- name: Write root's token
  ansible.builtin.copy:
    src: root-token
    dest: /root/.config/serf/token
    mode: "0600"
  diff: false

- name: Give the handlers a token
  vars:
    # It needs no secret of its own, works on one machine, and does not reveal root's token.
    token: "{{ ('handlers of ' ~ inventory_hostname ~ ' ' ~ lookup('file', 'root-token')) | hash('sha256') }}"
    tokens: "{{ lookup('file', 'tokens') | from_json }}"
    entry:
      name: playbook-handlers
      sha256: "{{ token | hash('sha256') }}"
      # 'serf check run' needs tags:check. Handlers keep what a client without a token may do.
      allow: >-
        {{ (['tags:check'] + serf_handler_scopes | default([])
        + tokens | selectattr('name', 'eq', 'anonymous') | map(attribute='allow') | flatten) | unique | list }}
  block:
    # Root must not write there, because that user could replace a directory with a link.
    - name: Write the handlers' token, as their user
      ansible.builtin.command:
        argv:
          - runuser
          - --user=serf
          - --
          - sh
          - -ec
          - |
              read -r token
              umask 077
              mkdir -p /var/lib/serf/.config/serf
              cd /var/lib/serf/.config/serf
              [ "$token" = "$(cat token)" ] || { echo "$token" > token; echo written; }
        stdin: "{{ token }}"
      register: handler_token
      changed_when: handler_token.stdout == 'written'
      no_log: true

    - name: Write the tokens file
      ansible.builtin.copy:
        content: "{{ (tokens + [entry]) | to_nice_json }}\n"
        dest: /etc/serf/tokens
        group: serf
        mode: "0640"
