# Public, and identical on every node and client of the cluster.
version: 1
cluster: prod-eu
members: # numbered from 1 without gaps; new nodes come at the end
  - {index: 1, name: n1, key: "ed25519:d75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a", addrs: [/dns4/n1.example.org/tcp/7700]}
  - {index: 2, name: n2, key: "ed25519:3d4017c3e843895a92b70aa74d1b7ebc9c982ccf2ec4968cc0cd55f12af4660c", addrs: [/dns4/n2.example.org/tcp/7700]}
  - {index: 3, name: n3, key: "ed25519:fc51cd8e6218a1a38da47ed00230f0580816ed13ba3303ac5deb911548908025", addrs: [/dns4/n3.example.org/tcp/7700]}
  - {index: 4, name: n4, key: "ed25519:dfc9425e4f968f7f0c29f0259cf5f9aed6851c2bb4ad8bfb860cfee0ab248292", addrs: [/dns4/n4.example.org/tcp/7700]}
clients: # public keys as `tae-client keygen` prints them
  orders-writer: "ed25519:278117fc144c72340f67d0f2316e8386ceffbf2b2428c9c51fef7c597f1d426e"
  orders-reader: "ed25519:ec172b93ad5e563bf4932c70e1245034c35467ef2efd4d64ebf819683467e2bf"
  orders-rotator: "ed25519:ec3808e6ad27f45371147200690c46049f11eacfb0803cda4eb8ff00055635d0"
