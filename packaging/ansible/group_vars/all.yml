# The release that the agents must run, and its package in files/.
serf_release: 0.4.0
serf_package: serf_{{ serf_release }}_amd64.deb

# The settings of every agent. A key in a group's serf_group_settings replaces the key here, but a
# group's event_handlers are added.
serf_common_settings:
  keyring_file: /var/lib/serf/keyring.json
  tokens_file: /etc/serf/tokens
  bodies_dir: /var/lib/serf/bodies
  retry_join: [10.0.0.1, 10.0.0.2]

# The page of the application that the agents and HAProxy check. It must answer with the status 200.
serf_health_path: /health

# The groups that patch-role can patch and reboot. All other machines get that command. They lose
# /etc/serf/patch.json and its rule for polkit, if both are unchanged copies from the package.
serf_patched_groups: [web]
