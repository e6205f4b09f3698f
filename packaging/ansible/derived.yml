# What the playbook computes from the variables in group_vars/. There is nothing to edit here.

serf_app_service: "{{ serf_app_unit | regex_replace('[.]service$', '') }}.service"
serf_is_patched: "{{ serf_patched_groups | default([]) | intersect(group_names) | length > 0 }}"

serf_given_settings: >-
  {{ serf_common_settings | combine(serf_group_settings | default({})) }}
serf_handlers: >-
  {{ (serf_common_settings.event_handlers | default([])
  + (serf_group_settings | default({})).event_handlers | default([])) | unique | list }}
serf_deploy_settings:
  event_handlers: ["query:deploy=/etc/serf/deploy.sh"]
  catch_up: [deploy]
serf_pushed_file_defaults:
  use: config-sync
  mode: "0640"
  reload: [systemctl, restart, "{{ serf_app_service }}"]
serf_pushed_file_plugins: >-
  {%- set plugins = [] -%}
  {%- for entry in serf_pushed_files | default([]) -%}
  {%- set own = {'name': entry.config, 'file': '/var/lib/serf/app/' ~ entry.config} -%}
  {%- set _ = plugins.append(serf_pushed_file_defaults | combine(own, entry)) -%}
  {%- endfor -%}
  {{ plugins }}
serf_settings: >-
  {{ serf_given_settings
  | combine({'event_handlers': serf_handlers} if serf_handlers else {})
  | combine(serf_deploy_settings if serf_deploy_script is defined else {},
  {'plugins': serf_pushed_file_plugins} if serf_pushed_file_plugins else {},
  list_merge='append_rp') }}

# With the journal, a handler can show why a unit has failed.
serf_groups: >-
  {{ (['haproxy'] if 'balancers' in group_names else [])
  + (['systemd-journal'] if serf_app_unit is defined or serf_is_patched else []) }}
# Only a restart applies these. The agent's environment shows which of them it has.
serf_permissions_digest: >-
  {{ (serf_groups + serf_deploy_directories | default([])) | join(' ') | hash('sha256') }}

haproxy_plugins: "{{ serf_given_settings.plugins | default([]) | selectattr('use', 'eq', 'haproxy') | list }}"
haproxy_backends: "{{ haproxy_plugins | map(attribute='backend') | list }}"
# The agent's lines in each backend, as tasks/haproxy.yml has read them for the template.
haproxy_servers: "{{ haproxy_lines.results | items2dict(key_name='item', value_name='stdout_lines') }}"
# Whether haproxy.cfg lists servers, and no agent has written to it. A plug-in that has a file of
# its own never does.
haproxy_is_hand_written: >-
  {{ haproxy_present.stdout | default('') is search('(?m)^[ \t]*server(-template)?[ \t]')
  and '# BEGIN serf ' not in haproxy_present.stdout
  and haproxy_plugins | map(attribute='file', default='/etc/haproxy/haproxy.cfg')
  | select('eq', '/etc/haproxy/haproxy.cfg') | list | length > 0 }}
haproxy_is_in_takeover: "{{ haproxy_is_hand_written or haproxy_takeover.stat.exists }}"

# These read `haproxy_status`, the result of 'serf plugin status -format=json'.
haproxy_reports: >-
  {{ (haproxy_status.stdout | default('{}', true) | from_json).plugins | default([])
  | selectattr('use', 'eq', 'haproxy') | list }}
haproxy_down: >-
  {{ haproxy_reports | selectattr('servers', 'defined') | map(attribute='servers.down') | flatten
  | map(attribute='text') | list }}
haproxy_is_serving: >-
  {{ haproxy_status.rc == 0 and haproxy_down | length == 0
  and haproxy_reports | selectattr('in_step') | selectattr('traffic', 'defined') | selectattr('servers', 'defined')
  | selectattr('traffic.level', 'in', ['ok', 'note']) | selectattr('traffic.healthy', 'gt', 0)
  | list | length == haproxy_plugins | length }}
