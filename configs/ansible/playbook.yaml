# Sets up the nodes of a cluster as docs/install.md does, on hosts with systemd:
#
#   ansible-playbook -i inventory.yaml playbook.yaml
#
# It needs bin/tae-node, and each node's public backup key as public/NAME.recipient beside the
# inventory. It collects the descriptors there as NAME.pub. No secret leaves a host.
#
# Whoever is root on t nodes can decrypt everything. If no single person may, each operator runs
# the playbook with --limit for their own node: first with --tags identity, and in full once they
# have exchanged and verified the descriptors.
#
# A second run changes nothing. If a node or keyset differs from the variables, the run fails and
# shows the difference. It never restarts a node, so it does not upgrade one.
- name: Set up the nodes
  hosts: tae_nodes
  become: true
  gather_facts: false
  any_errors_fatal: true
  # With few forks, a keyset's first member must propose before the others wait for it.
  order: sorted

  vars:
    # The defaults of the optional variables.
    address: "{{ tae_address | default((ansible_host | default(inventory_hostname)) ~ ':7700') }}"
    program_source: "{{ tae_program_source | default(playbook_dir ~ '/../../bin/tae-node') }}"
    public_dir: "{{ tae_public_dir | default(inventory_dir ~ '/public') }}"
    program: "{{ tae_program | default('/usr/local/bin/tae-node') }}"
    node_dir: "{{ tae_node_dir | default('/var/lib/tae') }}"
    config_dir: "{{ tae_config_dir | default('/etc/tae') }}"
    backup_dir: "{{ tae_backup_dir | default('/var/backups/tae') }}"
    unit_file: "{{ tae_unit_file | default('/etc/systemd/system/tae-node.service') }}"
    node_user: "{{ tae_user | default('tae') }}"
    node_group: "{{ tae_group | default(node_user) }}"
    destroy_min_wait: "{{ tae_destroy_min_wait | default('7d') }}"

    common_flags: [--json, --dir, "{{ node_dir }}"]

  tasks:
    # Each run would restore these for a moment, and leave a removed client in force.
    - name: Refuse to grant what the inventory takes away
      ansible.builtin.fail:
        msg: "tae_clients grants what is also revoked or removed: {{ both.split() | join(' ') }}"
      vars:
        both: >-
          {% for name, client in (tae_clients | default({})).items() %}
          {% if name in tae_removed_clients | default([]) %}{{ name }}{% endif %}
          {% for granted, revoked in client.grant | default([]) | map('split', '=') | product(client.revoke | default([]) | map('split', '=')) %}
          {% if granted[0] == revoked[0] and (revoked | length == 1 or granted[-1].split(',') | intersect(revoked[1].split(','))) %}
          {{ name }}:{{ granted | join('=') }}
          {% endif %}
          {% endfor %}
          {% endfor %}
      when: both | trim != ""

    - name: Create the node's identity
      tags: identity
      block:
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
            dest: "{{ program }}"
            mode: "0755"

        - name: Create the backup directory
          ansible.builtin.file:
            path: "{{ backup_dir }}"
            state: directory
            owner: "{{ node_user }}"
            group: "{{ node_group }}"
            mode: "0700"

        - name: Initialize the node
          ansible.builtin.command:
            argv:
              - "{{ program }}"
              - init
              - --ensure
              - --json
              - --dir={{ node_dir }}
              - --cluster={{ tae_cluster }}
              - --name={{ inventory_hostname }}
              - --addr={{ address }}
              - --output={{ config_dir }}/{{ inventory_hostname }}.pub
              - --new-passphrase-file={{ config_dir }}/passphrase
              - --watch-config
              - --destroy-min-wait={{ destroy_min_wait }}
              - --backup-dir={{ backup_dir }}
              - --backup-recipient={{ lookup('ansible.builtin.file', public_dir ~ '/' ~ inventory_hostname ~ '.recipient') }}
          register: result
          changed_when: &reports_change result.rc == 0 and (result.stdout | from_json).changed

        - name: Collect the descriptor
          ansible.builtin.fetch:
            src: "{{ config_dir }}/{{ inventory_hostname }}.pub"
            dest: "{{ public_dir }}/"
            flat: true

    - name: Distribute the other nodes' descriptors
      ansible.builtin.copy:
        src: "{{ public_dir }}/{{ item }}.pub"
        dest: "{{ config_dir }}/{{ item }}.pub"
        mode: "0644"
      loop: "{{ groups.tae_nodes | reject('eq', inventory_hostname) | list }}"

    - name: Build the cluster file
      ansible.builtin.command:
        argv: "{{ [program, 'cluster', 'build', '--ensure'] + common_flags + descriptors }}"
        chdir: "{{ config_dir }}"
      vars:
        descriptors: "{{ groups.tae_nodes | product(['.pub']) | map('join') | list }}"
      register: cluster
      changed_when: cluster.rc == 0 and (cluster.stdout | from_json).changed

    - name: Show the hash to compare with the other operators and the clients
      ansible.builtin.debug:
        msg: nodes hash {{ (cluster.stdout | from_json).nodes_hash }}

    - name: Remove clients
      ansible.builtin.command:
        argv: "{{ [program, 'client', 'remove', item, '--ensure'] + common_flags }}"
      loop: "{{ tae_removed_clients | default([]) }}"
      register: result
      changed_when: *reports_change

    - name: Add clients and grant their rights
      ansible.builtin.command:
        argv: "{{ [program, 'client', 'add', item.key, item.value.key] + grants + common_flags }}"
      vars:
        grants: "{{ ['--grant='] | product(item.value.grant | default([])) | map('join') | list }}"
      loop: "{{ tae_clients | default({}) | dict2items }}"
      register: result
      changed_when: *reports_change

    - name: Revoke rights
      ansible.builtin.command:
        argv: "{{ [program, 'client', 'revoke', item.key, '--ensure'] + item.value.revoke + common_flags }}"
      loop: "{{ tae_clients | default({}) | dict2items }}"
      when: item.value.revoke | default([]) | length > 0 # with no right named, the command revokes all
      register: result
      changed_when: *reports_change

    # The commands above run as root, who alone can read the passphrase. A node takes a change of
    # owner for a restored backup, so files that already belong to its user are not touched.
    - name: Give new files to the node's user
      ansible.builtin.command:
        argv: [find, "{{ node_dir }}", -ignore_readdir_race, "!", -user, "{{ node_user }}", -print,
               -execdir, chown, -h, "{{ node_user }}:{{ node_group }}", "{}", +]
      register: result
      changed_when: result.stdout != ""

    - name: Install the unit
      ansible.builtin.copy:
        content: |
          {{ lookup('ansible.builtin.file', playbook_dir ~ '/../tae-node.service')
             | replace('/usr/local/bin/tae-node', program) | replace('--dir /var/lib/tae', '--dir ' ~ node_dir)
             | replace('/etc/tae/', config_dir ~ '/') | replace('-/var/backups/tae', node_dir ~ ' -' ~ backup_dir)
             | replace('User=tae', 'User=' ~ node_user) | replace('Group=tae', 'Group=' ~ node_group) }}
        dest: "{{ unit_file }}"
        mode: "0644"
      register: unit

    - name: Start the node
      ansible.builtin.systemd:
        name: "{{ unit_file | basename }}"
        daemon_reload: "{{ unit.changed }}"
        enabled: true
        state: started

    - name: Wait for the node
      ansible.builtin.command:
        argv: "{{ [program, 'keyset', 'list'] + common_flags }}"
      register: result
      until: result.rc == 0
      retries: 60
      delay: 1
      changed_when: false

    # Two passes, so that no host holds a fork while it waits for one that has yet to get its turn.
    - name: Propose or approve the keysets
      ansible.builtin.command:
        argv: "{{ create + ['--no-wait'] }}"
      vars: &keyset
        members: "{{ item.value.members | default(groups.tae_nodes) }}"
        create: >-
          {{ [program, 'keyset', 'create', item.key, '--ensure', '--threshold=' ~ item.value.threshold,
              '--suite=' ~ item.value.suite | default('tae1'), '--members=' ~ members | sort | join(',')]
             + item.value.flags | default([]) + common_flags }}
      loop: "{{ tae_keysets | default({}) | dict2items }}"
      when: inventory_hostname in members
      register: result
      changed_when: *reports_change

    - name: Wait for the keysets
      ansible.builtin.command:
        argv: "{{ create }}"
      vars: *keyset
      loop: "{{ tae_keysets | default({}) | dict2items }}"
      when: inventory_hostname in members
      register: result
      changed_when: *reports_change
