# The tasks of serf.yml for a load balancer.

- name: Install HAProxy
  ansible.builtin.apt:
    name: haproxy
    cache_valid_time: 86400

- name: Read the servers that the agent has written
  ansible.builtin.command:
    cmd: sed -n '/# BEGIN serf web$/,/# END serf web$/p' /etc/haproxy/haproxy.cfg
  register: haproxy_servers
  changed_when: false
  check_mode: false

- name: Write haproxy.cfg, with these servers
  ansible.builtin.template:
    src: haproxy.cfg.j2
    dest: /etc/haproxy/haproxy.cfg
    mode: "0644"
    validate: haproxy -c -f %s
  register: haproxy_file

# Not a handler, which would be lost if a later task failed.
- name: Run HAProxy with that file
  ansible.builtin.systemd:
    name: haproxy
    state: "{{ 'reloaded' if haproxy_file is changed else 'started' }}"
    enabled: true

- name: Let root write the servers for the agent
  ansible.builtin.lineinfile:
    path: /etc/serf/root-commands
    line: haproxy -c -f /etc/haproxy/.haproxy.cfg.serf.new
    create: true
    mode: "0644"

- name: Start the socket for that
  ansible.builtin.systemd:
    name: serf-root.socket
    state: started
    enabled: true

- name: Let the agent use HAProxy's socket
  ansible.builtin.user:
    name: serf
    groups: haproxy
    append: true
  register: serf_account
