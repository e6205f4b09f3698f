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
  block:
    - name: Stop if the template lacks a port or a backend of the site
      ansible.builtin.fail:
        msg: >-
          templates/haproxy.cfg.j2 lacks these ports and backends of the present haproxy.cfg:
          {{ dropped | join(', ') }}. Put them into the template, and name the backend of the
          web servers in group_vars/balancers.yml. HAProxy is unchanged.
      when: dropped | length > 0

    - name: Compare the members with the present servers
      ansible.builtin.shell: >-
        serf plugin install haproxy -dry-run -format=json
        {% for key, value in (item.where | default({})).items() %}
        -where {{ (key ~ '=' ~ value) | quote }}
        {% endfor %}
        {% for key, value in item.items() if key not in ['use', 'name', 'where'] %}
        -set {{ (key ~ '=' ~ (value if value is string or value is number else value | map('quote') | join(' '))) | quote }}
        {% endfor %}
      loop: "{{ haproxy_plugins }}"
      register: comparisons
      changed_when: false
      check_mode: false
      when: haproxy_is_hand_written

    - name: Stop if a member would be served differently
      vars:
        found: "{{ item.stdout | from_json }}"
      ansible.builtin.fail:
        msg:
          - HAProxy is unchanged. An option for -set belongs into group_vars/balancers.yml.
          - "{{ found.findings | rejectattr('ok') | list if found.would_stop else 'Set server_args: ' ~ found.entry.server_args }}"
      loop: "{{ comparisons.results | select('contains', 'stdout') | list }}"
      loop_control:
        label: "{{ item.item.backend }}"
      when: found.would_stop or found.entry.server_args | default('check') != item.item.server_args | default('check')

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
      vars:
        plugins: "{{ (status.stdout | from_json).plugins | selectattr('use', 'eq', 'haproxy') | list }}"
        serving: >-
          {{ plugins | selectattr('in_step') | selectattr('traffic', 'defined') | selectattr('servers', 'defined')
          | selectattr('traffic.level', 'in', ['ok', 'note']) | selectattr('traffic.healthy', 'gt', 0)
          | rejectattr('servers.down') | list }}
        others: >-
          {{ plugins | map(attribute='other_servers', default=[]) | flatten
          | difference(planned | regex_findall(server_pattern)) }}
      block:
        - name: Reload the agent
          ansible.builtin.command: serf reload

        - name: Wait until the plug-ins are in step, and their servers are healthy
          ansible.builtin.command: serf plugin status -format=json
          register: status
          changed_when: false
          until: status.rc == 0 and serving | length == haproxy_plugins | length
          retries: "{{ health_retries | default(30) }}"
          delay: 2
          ignore_errors: true

        - name: Stop if they are not, and say why
          ansible.builtin.command: serf plugin status
          failed_when: true
          when: status is failed

        - name: Stop if the site would lose a server
          ansible.builtin.fail:
            msg: >-
              These servers of haproxy.cfg are no members: {{ others | join(', ') }}. Add each to
              hosts.ini or to the template, or delete its line on {{ inventory_hostname }}. HAProxy
              still has all its servers.
          when: others | length > 0
