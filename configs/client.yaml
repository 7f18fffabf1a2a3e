# A client of the cluster. Paths are relative to this file.
version: 1
cluster: cluster.yaml
key_file: client.key # as `tae-client keygen` writes it, readable by you only
timeout: 30s         # of one operation
quic: false
require_post_quantum: false # true: refuse every key exchange but X25519MLKEM768
encryption_checks: full # tae1: cross-check every encryption; or auto (the default), spot, warn, none (docs/concepts.md#full-checks)
file_format: 2       # of files and pipes; releases up to 0.10.0 read only 1, the default (docs/concepts.md#file-formats)
# min_threshold: 3   # default: more than half of the nodes; of keysets whose members are not all nodes of the cluster
