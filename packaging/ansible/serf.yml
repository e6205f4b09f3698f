# Installs, changes and upgrades the agents. docs/guides/automation.md explains it.

- name: Set up Serf
  hosts: all
  become: true
  gather_facts: false
  serial: "{{ batch | default(1) }}"
  any_errors_fatal: true
  vars:
    serf_settings: "{{ serf_common_settings | combine(serf_group_settings | default({})) }}"
    reload_result: "{{ reload.stdout | default('{}', true) | from_json }}"
    running: "{{ info.stdout | from_json }}"
    needs_restart: >-
      {{ running.agent.serf_release | default('') != serf_release
      or reload_result.need_restart | default([]) | length > 0
      or agent_group.rc | default(0) != 0 }}

  tasks:
    - name: Copy the package
      ansible.builtin.copy:
        src: "{{ serf_package }}"
        dest: /var/cache/serf.deb
        mode: "0644"

    # The package would start the agent without its settings, and succeeds even if a
    # restarted agent does not come back.
    - name: Install the package, without a start or restart
      ansible.builtin.apt:
        deb: /var/cache/serf.deb
        policy_rc_d: 101
        allow_downgrade: true

    # The agent owns this file from then on, and stores rotated keys in it.
    - name: Give a new machine the keyring
      ansible.builtin.copy:
        src: keyring.json
        dest: /var/lib/serf/keyring.json
        owner: serf
        group: serf
        mode: "0600"
        force: false
      diff: false

    - name: Write root's token
      ansible.builtin.copy:
        src: root-token
        dest: /root/serf-token
        mode: "0600"
      diff: false

    - name: Write the tokens file
      ansible.builtin.copy:
        src: tokens
        dest: /etc/serf/tokens
        group: serf
        mode: "0640"

    # With -user, the check could not read Ansible's temporary file. With -config-dir, it
    # would read the old file too, and find each health check twice.
    - name: Write the settings
      ansible.builtin.copy:
        content: "{{ serf_settings | to_nice_json }}\n"
        dest: /etc/serf/serf.json
        group: serf
        mode: "0640"
        validate: serf agent -check -config-file=%s

    - name: Set up HAProxy
      ansible.builtin.import_tasks: haproxy.yml
      when: "'balancers' in group_names"

    - name: Check all settings together, as the agent's user
      ansible.builtin.command: serf agent -check -user=serf -config-dir=/etc/serf
      changed_when: false

    # These are no handlers. They ask the agent, so they also finish a run that has failed.
    - name: Apply the files
      tags: apply
      block:
        - name: Start the agent
          ansible.builtin.systemd:
            name: serf
            state: started
            enabled: true

        - name: Ask whether the running agent has HAProxy's group
          ansible.builtin.shell: >-
            grep ^Groups: /proc/$(systemctl show --value -p MainPID serf)/status |
            grep -qw $(getent group haproxy | cut -d: -f3)
          register: agent_group
          changed_when: false
          failed_when: false
          check_mode: false
          when: "'balancers' in group_names"

        # -pid reaches an agent that does not know root's new token yet. A failure counts
        # below, unless a restart resolves it.
        - name: Reload the agent
          ansible.builtin.shell: >-
            {{ serf_command }} reload -format=json -pid=$(systemctl show --value -p MainPID serf)
          register: reload
          changed_when: reload_result.changed | default([]) | length > 0
          failed_when: false
          # After a signal, only a second reload says what needs a restart. HashiCorp's
          # agent never does.
          until: "'signalled' not in reload_result or reload.attempts > 3"
          retries: 5
          delay: 1

        - name: Ask the agent
          ansible.builtin.shell: "{{ serf_command }} info -format=json"
          register: info
          changed_when: false
          check_mode: false
          until: info.rc == 0
          retries: 5
          delay: 2

        - name: Stop if a restart would cut the agent off
          ansible.builtin.fail:
            msg: >-
              This agent runs in plaintext. Run this playbook with --skip-tags apply, and
              then 'serf keys -encrypt' on one member.
          when:
            - "'keyring_file' in serf_settings"
            - running.serf.encrypted != 'true'
            - running.serf.members | int > 1

        - name: Stop if the reload has failed
          ansible.builtin.fail:
            msg: "{{ reload_result.error | default(reload.stderr) }}"
          when: reload.rc | default(0) != 0 and not needs_restart

        - name: Show the warnings of the reload
          ansible.builtin.debug:
            var: reload_result.warnings
          when: "'warnings' in reload_result"

        - name: Restart the agent
          ansible.builtin.systemd:
            name: serf
            state: restarted
          when: needs_restart

        - name: Wait until the agent has found the cluster
          ansible.builtin.shell: "{{ serf_command }} info -format=json"
          register: info
          changed_when: false
          check_mode: false
          until: info.rc == 0 and 'alone' not in running
          retries: 60
          delay: 2
          ignore_errors: true

        - name: Stop if it has not, and say why
          ansible.builtin.shell: "{{ serf_command }} doctor"
          failed_when: true
          check_mode: false
          when: info is failed
