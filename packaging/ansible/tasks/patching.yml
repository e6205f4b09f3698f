# Installs the package's files for patch-role. docs/guides/patching.md explains them.

- name: Let the agent install updates and reboot
  ansible.builtin.copy:
    src: /usr/lib/serf/patching/{{ item | basename }}
    remote_src: true
    dest: "{{ item }}"
    mode: "0644"
  loop:
    - /etc/systemd/system/patch.service
    - /etc/polkit-1/rules.d/50-serf-patch.rules
    - /etc/serf/patch.json
  when: serf_is_patched

# Files that differ from the package's are the user's own. The handlers need the rule, so both stay.
- name: Take that permission back
  ansible.builtin.shell: |
    files="/etc/polkit-1/rules.d/50-serf-patch.rules /etc/serf/patch.json"
    for file in $files; do
      [ ! -e $file ] || cmp -s $file /usr/lib/serf/patching/${file##*/} || exit 0
    done
    rm -fv $files
  register: removal
  changed_when: removal.stdout != ''
  when: not serf_is_patched

# The command must not reboot the machine on which it runs.
- name: Install the command on the other machines
  when: not serf_is_patched
  block:
    - name: Install jq
      ansible.builtin.apt:
        name: jq
        cache_valid_time: 86400

    - name: Put patch-role on the PATH
      ansible.builtin.file:
        src: /usr/lib/serf/patching/patch-role
        dest: /usr/local/bin/patch-role
        state: link
        force: true
        follow: false
