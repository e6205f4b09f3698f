# The release that the agents must run, and its package in files/.
serf_release: 0.4.0
serf_package: serf_{{ serf_release }}_amd64.deb

# The settings of every agent. A key in a group's serf_group_settings replaces the key here.
serf_common_settings:
  keyring_file: /var/lib/serf/keyring.json
  tokens_file: /etc/serf/tokens
  retry_join: [10.0.0.1, 10.0.0.2]

# How shell tasks run serf. The machine reads the token itself, so that no log shows it. An
# agent without tokens would refuse the token.
serf_command: >-
  {{ 'SERF_RPC_AUTH=$(cat /root/serf-token)' if 'tokens_file' in serf_common_settings else '' }}
  serf
