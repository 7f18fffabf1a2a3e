# The clients and rights of all nodes that set access_approvals. Keep this file in your repository.
# After each change, that many operators run `tae-node access approve access.yaml`.
version: 1
serial: 1 # add 1 for each change
clients:
  shop:
    keys: [ed25519:fd1724385aa0c75b64fb78cd602fa1d991fdebf76b13c58ed702eac835e9f618] # `tae-client init` prints it
    rights: # as in policy.yaml; everything else is denied
      orders: {encrypt: true, decrypt: true}
  rotator:
    keys: [ed25519:8139770ea87d175f56a35466c34c7ecccb8d8a91b4ee37a25df60f5b8fc9b394]
    retired_keys: [ed25519:8a88e3dd7409f195fd52db2d3cba5d72ca6709bf1d94121bf3748801b40f6f5c]
    rights:
      "*": {rotate: true, limits: {rotate: {per_second: 10000}}}
