# Runs a task on one web server after another, while that server gets no traffic.
# docs/guides/automation.md explains it.

- name: Maintain the web servers
  hosts: web
  become: true
  gather_facts: false
  serial: 1

  tasks:
    - name: Stop if no check could show that the server works afterwards
      ansible.builtin.command: serf check run
      register: health
      changed_when: false
      failed_when: health.rc > 2

    - name: Drain the server
      ansible.builtin.command: serf drain -wait -format=json
      register: drain
      # With 3, the server is drained, but some connections are still open.
      failed_when: drain.rc not in [0, 3]
      changed_when: drain.rc in [0, 3] and (drain.stdout | from_json).changed

    - name: Show the warnings of the drain
      ansible.builtin.debug:
        msg: "{{ (drain.stdout | from_json).warnings }}"
      when: drain is not skipped and 'warnings' in drain.stdout | from_json

    - name: Let open requests finish
      ansible.builtin.wait_for:
        timeout: "{{ grace_seconds | default(10) }}"

    # Put your own tasks here.
    - name: Restart the application
      ansible.builtin.systemd:
        name: "{{ serf_app_unit | default('web') }}"
        state: restarted

    # Until the checks run again, the agent and HAProxy report the state before the tasks.
    - name: Wait until the server is healthy
      ansible.builtin.command: serf check run
      register: health
      changed_when: false
      failed_when: health.rc > 1
      until: health.rc | default(0) <= 1
      retries: "{{ health_retries | default(30) }}"
      delay: 2

    - name: Look for a drain that somebody has added meanwhile
      ansible.builtin.command: serf info -format=json
      register: info
      changed_when: false

    # A drain that was there before, or has a reason, belongs to somebody else.
    - name: End the drain, and wait until the server gets traffic
      ansible.builtin.command: serf drain -wait -undo
      # Exit code 3 stops the play too: a load balancer has missed this, and would miss the next drain.
      when: drain is changed and 'drain.reason' not in (info.stdout | from_json).tags
