# Writes HAProxy's file from the template, and keeps the agent's servers in it.

- name: Read the servers that the agent has written
  ansible.builtin.command:
    cmd: sed -n '/# BEGIN serf {{ item }}$/,/# END serf {{ item }}$/p' /etc/haproxy/haproxy.cfg
  loop: "{{ haproxy_backends }}"
  register: haproxy_lines
  changed_when: false
  check_mode: false

- name: Write haproxy.cfg, with these servers
  ansible.builtin.template:
    src: haproxy.cfg.j2
    dest: /etc/haproxy/haproxy.cfg
    mode: "0644"
    validate: haproxy -c -f %s
    backup: true
  vars:
    haproxy_servers: "{{ haproxy_lines.results | items2dict(key_name='item', value_name='stdout_lines') }}"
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
      systemctl start haproxy && exec rm "$backup"
    else
      old=$(workers)
      systemctl reload haproxy && for _ in $(seq 30); do
        new=$(workers | grep -vxF "$old")
        sleep 1
        [ -n "$new" ] && ! is_reloading && workers | grep -qxF "$new" && exec rm "$backup"
      done
    fi
    mv "$backup" /etc/haproxy/haproxy.cfg
    echo "HAProxy did not take the file. 'journalctl -u haproxy' says why" >&2
    journalctl -u haproxy --since -1min -o cat | grep ALERT >&2
    exit 1
  when: haproxy_file.backup_file is defined and not ansible_check_mode

- name: Run HAProxy
  ansible.builtin.systemd:
    name: haproxy
    state: started
    enabled: true
