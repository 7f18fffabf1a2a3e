# Part of playbook.yaml: ships the audit log to the remote in tae_audit_rclone_config.
- name: List the commands for audit logs
  ansible.builtin.command:
    argv: ["{{ program }}", audit, --help]
  register: audit_commands
  changed_when: false

- name: Refuse a version that cannot ship
  ansible.builtin.fail:
    msg: "The tae-node of {{ inventory_hostname }} cannot ship its audit log. Add -e tae_upgrade=true, or remove tae_audit_rclone_config."
  when: audit_commands.stdout is not search('(?m)^ +ship ')

- name: Install rclone
  ansible.builtin.import_tasks: rclone.yaml

- name: Install its configuration for the audit log
  ansible.builtin.copy:
    src: "{{ tae_audit_rclone_config }}"
    dest: "{{ config_dir }}/audit-rclone.conf"
    mode: "0600"
  diff: false

- name: Start shipping the audit log
  ansible.builtin.systemd:
    name: tae-audit-ship.timer
    enabled: true
    state: started
