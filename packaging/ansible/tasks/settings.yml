# Writes the variable `settings` to the agent's file, if the agent would accept it.

# With -user, the check could not read Ansible's temporary file. With -config-dir, it would read
# the old file too, and find each health check twice. The package's file names the snapshot.
- name: Write the settings
  ansible.builtin.copy:
    content: "{{ settings | to_nice_json }}\n"
    dest: /etc/serf/serf.json
    group: serf
    mode: "0640"
    validate: serf agent -check -config-file=/etc/serf/00-service.json -config-file=%s
