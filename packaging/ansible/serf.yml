# Installs, changes and upgrades the agents. docs/guides/automation.md explains it.

# Later plays leave out a machine that is off. If they met it, Ansible 2.14 would skip the last play.
- name: Find the machines that are up
  hosts: all
  gather_facts: false
  tasks:
    - name: Connect
      ansible.builtin.ping:

- name: Set up the agents
  hosts: all
  become: true
  gather_facts: false
  serial: "{{ batch | default(1) }}"
  any_errors_fatal: true
  vars_files: [derived.yml]
  vars:
    reload_result: "{{ reload.stdout | default('{}', true) | from_json }}"
    running: "{{ info.stdout | from_json }}"
    needs_restart: >-
      {{ running.agent.serf_release | default('') != serf_release
      or reload_result.need_restart | default([]) | length > 0
      or agent_permissions.rc | default(0) != 0 }}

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

    - name: Set up the tokens
      ansible.builtin.import_tasks: tasks/tokens.yml

    - name: Prepare for HAProxy
      ansible.builtin.import_tasks: tasks/balancer.yml
      when: "'balancers' in group_names"

    - name: Set up deploys and pushed files
      ansible.builtin.import_tasks: tasks/application.yml

    - name: Set up patching
      ansible.builtin.import_tasks: tasks/patching.yml
      when: serf_patched_groups is defined

    - name: Give the agent its groups
      ansible.builtin.user:
        name: serf
        groups: "{{ serf_groups }}"
        append: true
      when: serf_groups | length > 0

    - name: Make a directory for changes to the agent's unit
      ansible.builtin.file:
        path: /etc/systemd/system/serf.service.d
        state: directory
        mode: "0755"

    - name: Let handlers write to the application's directories
      ansible.builtin.template:
        src: playbook.conf.j2
        dest: /etc/systemd/system/serf.service.d/playbook.conf
        mode: "0644"

    # At a live site, takeover.yml adds HAProxy's plug-ins when all agents run.
    - name: Write the settings
      ansible.builtin.import_tasks: tasks/settings.yml
      vars:
        settings: >-
          {{ serf_settings | combine({'plugins': serf_settings.plugins | default([]) | reject('in', haproxy_plugins) | list})
          if haproxy_is_hand_written else serf_settings }}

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
            daemon_reload: true

        - name: Ask whether the running agent has its groups and directories
          ansible.builtin.shell: >-
            grep -qzx PLAYBOOK_PERMISSIONS={{ serf_permissions_digest }}
            /proc/$(systemctl show --value -p MainPID serf)/environ
          register: agent_permissions
          changed_when: false
          failed_when: false
          check_mode: false

        # -pid reaches an agent that does not know root's new token yet. A failure counts
        # below, unless a restart resolves it.
        - name: Reload the agent
          ansible.builtin.shell: serf reload -format=json -pid=$(systemctl show --value -p MainPID serf)
          register: reload
          changed_when: reload_result.changed | default([]) | length > 0
          failed_when: false
          # After a signal, only a second reload says what needs a restart. HashiCorp's
          # agent never does.
          until: "'signalled' not in reload_result or reload.attempts > 3"
          retries: 5
          delay: 1

        - name: Ask the agent
          ansible.builtin.command: serf info -format=json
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
          ansible.builtin.command: serf info -format=json
          register: info
          changed_when: false
          check_mode: false
          until: info.rc == 0 and 'alone' not in running
          retries: 60
          delay: 2
          ignore_errors: true

        - name: Stop if it has not, and say why
          ansible.builtin.command: serf doctor
          failed_when: true
          check_mode: false
          when: info is failed

# This comes last, so that HAProxy gets a new file only when the agents of its servers run.
- name: Set up HAProxy
  hosts: balancers
  become: true
  gather_facts: false
  serial: 1
  any_errors_fatal: true
  vars_files: [derived.yml]
  tags: apply

  tasks:
    - name: Take over a live site
      ansible.builtin.include_tasks: tasks/takeover.yml
      when: haproxy_is_in_takeover

    - name: Write HAProxy's file
      ansible.builtin.import_tasks: tasks/haproxy.yml

    - name: End the takeover
      ansible.builtin.command:
        cmd: mv /etc/haproxy/haproxy.cfg.takeover /etc/haproxy/haproxy.cfg.before-serf
        removes: /etc/haproxy/haproxy.cfg.takeover
