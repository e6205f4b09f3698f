# Lets the agent deploy the application, write its pushed files, and restart it.

- name: Install polkit
  ansible.builtin.apt:
    name: polkitd
    cache_valid_time: 86400
  when: serf_app_unit is defined or serf_is_patched

- name: Let the agent restart and reload the application
  ansible.builtin.template:
    src: 50-serf-app.rules.j2
    dest: /etc/polkit-1/rules.d/50-serf-app.rules
    mode: "0644"
  when: serf_app_unit is defined

- name: Take that permission back
  ansible.builtin.file:
    path: /etc/polkit-1/rules.d/50-serf-app.rules
    state: absent
  when: serf_app_unit is not defined

- name: Copy the deploy script
  ansible.builtin.copy:
    src: "{{ serf_deploy_script }}"
    dest: /etc/serf/deploy.sh
    group: serf
    mode: "0750"
  when: serf_deploy_script is defined

# This happens only once, so a directory that you give to the application later stays its own.
- name: Give the deploy script its directories
  ansible.builtin.shell: |
    set -e
    directory={{ item | quote }}/
    [ -d "$directory" ] || install -d "$directory"
    [ "$(stat -c %U "$directory")" != serf ] || exit 0
    if find "$directory" ! -user root ! -user serf -printf '%u owns %p\n' -quit | grep . >&2; then
      echo "That user may need to write there. Give serf $directory, and only the files in it that the" \
        "deploy script changes. If that user writes to the directory itself, keep its access with" \
        "'chown serf:ITS_GROUP $directory' and 'chmod 1775 $directory'. Then run the playbook again" >&2
      exit 1
    fi
    chown -R serf "$directory"
    echo given
  loop: "{{ serf_deploy_directories | default([]) }}"
  register: directory
  changed_when: directory.stdout == 'given'

- name: Make a directory that passes the application's group on to pushed files
  ansible.builtin.file:
    path: /var/lib/serf/app
    state: directory
    follow: false
    owner: serf
    group: "{{ serf_app_group }}"
    mode: "2750"
  when: serf_pushed_file_plugins | length > 0
