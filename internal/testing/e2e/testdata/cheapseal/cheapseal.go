// The end-to-end tests add this file to tae-node through overlay.json, because they start
// hundreds of nodes and each start derives a key with Argon2id. They add it to tae-client too,
// whose command bench makes nodes.

package main

import "github.com/tae/tae/internal/node/store"

func init() { store.DefaultSealCost.Time, store.DefaultSealCost.MemoryKiB = 1, 64 }
