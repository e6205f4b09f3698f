# The application's unit, which the agent may restart and reload.
serf_app_unit: web

# The script that 'serf rollout deploy RELEASE' runs, and the directories to which it writes.
serf_deploy_script: deploy.sh
serf_deploy_directories: [/srv/web]

# 'serf config push NAME FILE' writes /var/lib/serf/app/NAME, and restarts the application, which
# reads the file through its group. An entry takes the options of the plug-in config-sync.
serf_app_group: www-data
serf_pushed_files:
  - { config: web.json, check: [python3, -m, json.tool, "{file}"] }

serf_group_settings:
  tags: { role: web, port: "8080" }
  allow_drain: true
  checks:
    - { name: web, http: "http://127.0.0.1:8080{{ serf_health_path }}" }
