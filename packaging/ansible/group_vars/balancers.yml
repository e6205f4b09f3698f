serf_group_settings:
  plugins:
    - { use: haproxy, where: { role: web }, backend: web }
