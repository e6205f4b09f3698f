# Writes HAProxy's file from the template, and keeps the agent's servers in it.

- name: Read the servers that the agent has written
  ansible.builtin.command:
    cmd: sed -n '/# BEGIN serf {{ item }}$/,/# END serf {{ item }}$/p' /etc/haproxy/haproxy.cfg
  loop: "{{ haproxy_backends }}"
  register: haproxy_lines
  changed_when: false
  check_mode: false

- name: Stop if the template would drop these servers
  ansible.builtin.fail:
    msg: >-
      templates/haproxy.cfg.j2 lacks the loop over haproxy_servers for the backend {{ item }}, so
      HAProxy would lose its servers. See "Keep the servers in haproxy.cfg" in
      docs/guides/automation.md. HAProxy still has its present file.
  loop: "{{ haproxy_backends }}"
  when: haproxy_servers[item] | map('trim') | reject('in', lookup('template', 'haproxy.cfg.j2')) | list | length > 0

- name: Write haproxy.cfg, with these servers
  ansible.builtin.template:
    src: haproxy.cfg.j2
    dest: /etc/haproxy/haproxy.cfg
    mode: "0644"
    validate: haproxy -c -f %s
    backup: true
  register: haproxy_file

# Not a handler, which would be lost if a later task failed. systemd reports success even if
# HAProxy cannot bind an address, so only a new worker shows that the file is in use. From
# HAProxy 3.1, that worker exists before it binds, so it must outlast the status "Reloading".
- name: Reload HAProxy, or put the old file back
  ansible.builtin.shell: |
    master=$(systemctl show --value -p MainPID haproxy)
    workers() { grep -ls "^PPid:[[:space:]]*$master$" /proc/[0-9]*/status; }
    is_reloading() { systemctl show --value -p StatusText haproxy | grep -q ^Reloading; }
    backup={{ haproxy_file.backup_file | quote }}
    if [ "$master" = 0 ]; then
      systemctl reset-failed haproxy
      systemctl start haproxy && exit 0
    else
      old=$(workers)
      systemctl reload haproxy && for _ in $(seq 30); do
        new=$(workers | grep -vxF "$old")
        sleep 1
        [ -n "$new" ] && ! is_reloading && workers | grep -qxF "$new" && exit 0
      done
    fi
    mv "$backup" /etc/haproxy/haproxy.cfg
    echo "HAProxy did not take the file. 'journalctl -u haproxy' says why" >&2
    journalctl -u haproxy --since -1min -o cat | grep ALERT >&2
    exit 1
  when: haproxy_file.backup_file is defined and not ansible_check_mode

# Only a live site is known to have healthy servers. Those of a new site may have no release yet.
- name: Try the new file of a live site
  when: haproxy_is_in_takeover and haproxy_file.backup_file is defined and not ansible_check_mode
  block:
    # After a reload, HAProxy has each server UP until it has checked that server.
    - name: Wait for HAProxy's own checks
      ansible.builtin.command: serf plugin status -format=json
      register: haproxy_status
      changed_when: false
      failed_when: false
      until: haproxy_down | length > 0 or haproxy_status.attempts >= (10 if haproxy_is_serving else 20)
      retries: 20
      delay: 1

    - name: Put the previous file back if they fail
      ansible.builtin.shell: >-
        mv {{ haproxy_file.backup_file | quote }} /etc/haproxy/haproxy.cfg && systemctl reload haproxy
      when: not haproxy_is_serving

    - name: Stop, and say why
      ansible.builtin.fail:
        msg:
          - HAProxy has its previous file again. Correct templates/haproxy.cfg.j2, and run the playbook again.
          - "{{ haproxy_down or haproxy_reports or haproxy_status.stderr }}"
      when: not haproxy_is_serving

- name: Delete the copy of the previous file
  ansible.builtin.file:
    path: "{{ haproxy_file.backup_file }}"
    state: absent
  when: haproxy_file.backup_file is defined

- name: Run HAProxy
  ansible.builtin.systemd:
    name: haproxy
    state: started
    enabled: true
