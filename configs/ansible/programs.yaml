# Part of playbook.yaml: installs the program and its units by hand.
- name: Look up the node's user
  ansible.builtin.getent:
    database: passwd
    key: "{{ node_user }}"
    fail_key: false

- name: Create the node's user
  ansible.builtin.user:
    name: "{{ node_user }}"
    system: true
    home: "{{ node_dir }}"
    create_home: false
    shell: /usr/sbin/nologin
  when: not ansible_facts.getent_passwd[node_user]

- name: Install the program
  ansible.builtin.copy:
    src: "{{ program_source }}"
    dest: "{{ own_program }}"
    mode: "0755"
    force: "{{ upgrade }}"
  notify: Ask for a restart

- name: Install the shipping script
  ansible.builtin.copy:
    src: "{{ playbook_dir }}/../tae-backup-ship"
    dest: "{{ own_program | dirname }}/"
    mode: "0755"
    force: "{{ upgrade }}"
  when: tae_rclone_config is defined

- name: Install the script that ships the audit log
  ansible.builtin.copy:
    content: |
      {{ lookup('ansible.builtin.file', playbook_dir ~ '/../tae-audit-ship') | replace(')/tae-node', ')/' ~ own_program | basename) }}
    dest: "{{ own_program | dirname }}/tae-audit-ship"
    mode: "0755"
    force: "{{ upgrade }}"
  when: tae_audit_rclone_config is defined

# The node's unit can hide only what exists when it starts.
- name: Create the directory for that script's credentials
  ansible.builtin.file:
    path: /var/lib/tae-audit-ship
    state: directory
    owner: "{{ node_user }}"
    group: "{{ node_group }}"
    mode: "0700"
  when: tae_audit_rclone_config is defined
  notify: Ask for a restart

# Without this line, a node whose passphrase is bound to the TPM would not start again.
- name: Read an encrypted credential from the installed unit
  ansible.builtin.command:
    argv: [sed, -n, "/^LoadCredentialEncrypted=/p", "{{ unit_file }}"]
  when: "'own_unit' in installed"
  register: encrypted
  changed_when: false

- name: Install the units
  ansible.builtin.copy:
    content: |
      {{ lookup('ansible.builtin.file', playbook_dir ~ '/../' ~ item)
         | replace('/usr/local/bin', own_program | dirname) | replace('/tae-node run', '/' ~ own_program | basename ~ ' run')
         | replace('--dir /var/lib/tae', '--dir ' ~ node_dir)
         | regex_replace('(?m)^InaccessiblePaths=-/var/lib/tae$', 'InaccessiblePaths=-' ~ node_dir)
         | replace('/var/lib/tae/audit', node_dir ~ '/audit') | replace('/var/lib/tae:ro', node_dir ~ ':ro')
         | replace('ReadWritePaths=-/var/backups/tae', 'ReadWritePaths=' ~ node_dir ~ ' -/var/backups/tae') | replace('/var/backups/tae', backup_dir)
         | replace('/etc/tae/', config_dir ~ '/') | replace(plain, encrypted.stdout | default(plain, true))
         | replace('User=tae', 'User=' ~ node_user) | replace('Group=tae', 'Group=' ~ node_group)
         | replace('--reuid=tae --regid=tae', '--reuid=' ~ node_user ~ ' --regid=' ~ node_group) }}
    dest: "{{ unit_file if item == 'tae-node.service' else unit_file | dirname ~ '/' ~ item }}"
    mode: "0644"
  vars:
    plain: LoadCredential=tae:{{ config_dir }}/passphrase
    for_backups: "{{ ['tae-backup-ship.service'] + shipping_triggers if tae_rclone_config is defined else [] }}"
    for_audit: "{{ ['tae-audit-ship.service', 'tae-audit-ship.timer'] if tae_audit_rclone_config is defined else [] }}"
  loop: "{{ ['tae-node.service'] + for_backups + for_audit }}"
  register: units

- name: Reload systemd
  ansible.builtin.systemd:
    daemon_reload: true
  when: units is changed
