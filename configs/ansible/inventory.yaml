# An example inventory for playbook.yaml. A host's name is its node's name.
tae_nodes:
  hosts:
    n1: {ansible_host: n1.example.org}
    n2: {ansible_host: n2.example.org}
    n3: {ansible_host: n3.example.org}
  vars:
    tae_cluster: prod
    # Each keyset has a threshold, and may have a suite, members, and further flags of
    # `tae-node keyset create`, as in {threshold: 2, suite: tae3, members: [n1, n2], flags: [--max-batch=64]}.
    tae_keysets:
      orders: {threshold: 2}
    # `tae-client init` needs the nodes' descriptors, so add clients after the first run. It prints
    # the key. Deleting a line here takes nothing away: move the right to `revoke`, or the name to
    # tae_removed_clients.
    tae_clients: {}
    #  shop:
    #    key: ed25519:...
    #    grant: ["orders=encrypt,decrypt"]
    #    revoke: ["orders=rotate"]
    tae_removed_clients: []
