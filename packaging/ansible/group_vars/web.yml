serf_group_settings:
  tags: { role: web, port: "8080" }
  allow_drain: true
  checks:
    - { name: web, http: "http://127.0.0.1:8080/health" }
