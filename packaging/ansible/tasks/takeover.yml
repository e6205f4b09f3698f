# Hands the servers of a live HAProxy over to the plug-ins. They first add the members to the
# present file, beside its own servers. The template replaces that file only when they are in step.

- name: Take over
  vars:
    planned: >-
      {{ lookup('template', 'haproxy.cfg.j2', template_vars={'haproxy_servers':
      dict(haproxy_backends | product([[]]))}) }}
    port_pattern: '(?m)^[ \t]*bind[ \t]+\S*(:\d+)'
    backend_pattern: '(?m)^[ \t]*(?:backend|listen)[ \t]+(\S+)'
    server_pattern: '(?m)^[ \t]*(?:server[ \t]+|(?=server-template ))((?:server-template )?\S+)'
    dropped: >-
      {{ haproxy_present.stdout | regex_findall(port_pattern) | difference(planned | regex_findall(port_pattern))
      + haproxy_present.stdout | regex_findall(backend_pattern) | difference(planned | regex_findall(backend_pattern)) }}
    lost: "{{ others | difference(planned | regex_findall(server_pattern)) }}"
    lost_message: >-
      These servers of haproxy.cfg are no members: {{ lost | join(', ') }}. Add each to hosts.ini or
      to the template, or delete its line on {{ inventory_hostname }}. HAProxy still has all its servers.
  block:
    - name: Stop if the template lacks a port or a backend of the site
      ansible.builtin.fail:
        msg: >-
          templates/haproxy.cfg.j2 lacks these ports and backends of the present haproxy.cfg:
          {{ dropped | join(', ') }}. Name the backend of the web servers in
          group_vars/balancers.yml, and put the rest into the template. HAProxy is unchanged.
      when: dropped | length > 0

    # Only the text says which findings stop the installation. It goes to the standard error.
    - name: Compare the members with the present servers
      ansible.builtin.shell: >-
        set -- serf plugin install haproxy -dry-run
        {% for key, value in (item.where | default({})).items() %}
        -where {{ (key ~ '=' ~ value) | quote }}
        {% endfor %}
        {% for key, value in item.items() if key not in ['use', 'name', 'where'] %}
        -set {{ (key ~ '=' ~ (value if value is string or value is number else value | map('quote') | join(' '))) | quote }}
        {% endfor %}
        && "$@" -format=json && "$@" >&2
      loop: "{{ haproxy_plugins }}"
      register: comparisons
      changed_when: false
      check_mode: false
      when: haproxy_is_hand_written

    - name: Stop if a member would be served differently
      vars:
        result: "{{ comparisons.results[item] }}"
        found: "{{ result.stdout | from_json }}"
        reasons: >-
          {{ (result.stderr | regex_replace('(?s)^.*would stop: ', '')).splitlines()
          | reject('search', 'add -force$') | list }}
      ansible.builtin.fail:
        msg:
          - HAProxy is unchanged. An option for -set or -where belongs into group_vars/balancers.yml.
          - "{{ reasons if found.would_stop else 'Set server_args: ' ~ found.entry.server_args }}"
      # A failure prints the whole item, so the items are only indexes.
      loop: "{{ range(haproxy_plugins | length) | list }}"
      when:
        - haproxy_is_hand_written
        - found.would_stop or found.entry.server_args | default('check') != result.item.server_args | default('check')

    # A running plug-in would give these servers traffic as soon as they join, without a comparison.
    - name: Stop if a server is no member yet
      vars:
        others: >-
          {{ comparisons.results | map(attribute='stdout') | map('from_json')
          | map(attribute='other_servers', default=[]) | flatten }}
      ansible.builtin.fail:
        msg: "{{ lost_message }}"
      when: haproxy_is_hand_written and lost | length > 0

    # If this run stops, the copy tells the next one to go on here.
    - name: Keep a copy of the present file
      ansible.builtin.command:
        cmd: cp -p /etc/haproxy/haproxy.cfg /etc/haproxy/haproxy.cfg.takeover
        creates: /etc/haproxy/haproxy.cfg.takeover

    - name: Add the plug-ins to the settings
      ansible.builtin.import_tasks: settings.yml
      vars:
        settings: "{{ serf_settings }}"

    - name: Start the plug-ins
      when: not ansible_check_mode
      block:
        - name: Reload the agent
          ansible.builtin.command: serf reload

        - name: Wait until the plug-ins are in step, and their servers are healthy
          ansible.builtin.command: serf plugin status -format=json
          register: haproxy_status
          changed_when: false
          until: haproxy_is_serving
          retries: "{{ health_retries | default(30) }}"
          delay: 2
          ignore_errors: true

        - name: Stop if they are not, and say why
          ansible.builtin.command: serf plugin status
          failed_when: true
          when: haproxy_status is failed

        # A continued takeover has skipped the comparison.
        - name: Stop if the site would lose a server
          vars:
            others: "{{ haproxy_reports | map(attribute='other_servers', default=[]) | flatten }}"
          ansible.builtin.fail:
            msg: "{{ lost_message }}"
          when: lost | length > 0
