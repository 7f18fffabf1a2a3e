# An example inventory for playbook.yaml. A host's name is its node's name. Its address is
# ansible_host with port 7700, unless it has a tae_address, such as "[2001:db8::1]:7701".
tae_nodes:
  hosts:
    n1: {ansible_host: n1.example.org}
    n2: {ansible_host: n2.example.org}
    n3: {ansible_host: n3.example.org}
    n4: {ansible_host: n4.example.org}
  vars:
    tae_cluster: prod
    # A .deb or .rpm on this machine. Without it, the program in tae_program_source is installed,
    # by default bin/tae-node.
    tae_package: "{{ inventory_dir }}/tae-node-VERSION-linux-amd64.deb"

    # Ships the backups. This file has a remote called offsite, a different one for each node.
    # It is a secret, which ansible-vault may encrypt.
    # tae_rclone_config: "{{ inventory_dir }}/secret/{{ inventory_hostname }}-rclone.conf"
    # Ships the audit logs, likewise, to a remote called audit. It needs tae-node 0.9.0 or later.
    # tae_audit_rclone_config: "{{ inventory_dir }}/secret/{{ inventory_hostname }}-audit-rclone.conf"

    # A new node deletes its oldest audit entries above this size, which must fit its disk. A node
    # that exists keeps what it has; change that with audit: {retain_bytes: ...} in tae_settings.
    tae_audit_retain_bytes: 8GiB

    # Settings of node.yaml. Deleting one here leaves it on the nodes.
    tae_settings:
      # With three nodes, give each keyset suite: tae3; see docs/concepts.md#three-set-ups.
      require_full_checks: ["*"]
      # So many operators approve tae_access_file. Nodes that exist need a restart before it is approved.
      access_approvals: 2
      # So many operators create and rotate keysets for all nodes; see docs/operations.md#orders-by-some-operators.
      order_approvals: 2
      # Metrics, given a variable private_ip for each host; see docs/operations/monitoring.md.
      # ops: "{{ private_ip }}:9770"
      # Unattended rotation, which also needs the client rotator and its service; see docs/rotation.md.
      # auto_accept: true
      # min_epoch_age: 29d
      # rotation: {period: 30d, keysets: [orders], destroy_after: 30d, reporters: [rotator]}

    # Each keyset has a threshold, and may have a suite, members, and further flags of
    # `tae-node keyset create`, as in {threshold: 2, suite: tae3, members: [n1, n2], flags: [--max-batch=64]}.
    tae_keysets:
      orders: {threshold: 2}
    # The clients and rights of all nodes; see docs/operations/clients.md. `tae-client init` needs the
    # nodes' descriptors, so write the file after the first run. A line that you delete there is revoked.
    # tae_access_file: "{{ inventory_dir }}/access.yaml"

    # Without that file, each run grants these rights again. Deleting a line here takes nothing away:
    # move the right to `revoke`, or the name to tae_removed_clients.
    tae_clients: {}
    #  shop:
    #    key: ed25519:...
    #    grant: ["orders=encrypt,decrypt"]
    #    revoke: ["orders=rotate"]
    tae_removed_clients: []
