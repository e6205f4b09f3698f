# Gives a load balancer's agent what it needs, and changes nothing in a running HAProxy.

- name: Install HAProxy
  ansible.builtin.apt:
    name: haproxy
    cache_valid_time: 86400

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

- name: Read HAProxy's present file
  ansible.builtin.command: cat /etc/haproxy/haproxy.cfg
  register: haproxy_present
  changed_when: false
  check_mode: false

- name: Look for a takeover that an earlier run has not finished
  ansible.builtin.stat:
    path: /etc/haproxy/haproxy.cfg.takeover
  register: haproxy_takeover
