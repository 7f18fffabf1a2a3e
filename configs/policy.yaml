# What this node allows: client, keyset, operations. What is not listed is denied.
# Each node decides for itself; a client needs t nodes that allow an operation, or 2t-1 to cross-check it.
# "*" stands for every keyset that the client has no entry of its own for.
version: 1
clients:
  orders-writer:
    orders: {encrypt: true}
  orders-reader:
    orders: {decrypt: true, limits: {decrypt: {per_second: 1000, per_day: 1000000}}} # items, at this node
  orders-rotator: # moves objects to new keys, and can read none
    orders: {rotate: true}
# keysets: # the terms on which clients with the right create may create keysets; see docs/tenants.md
#   tenant-*: {threshold: 2, modes: [sealed], max: 5000, per_day: 200}
