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

# The groups that patch-role can patch and reboot. All other machines get that command.
serf_patched_groups: [web]
