version: 1
keyset: orders
transient: [ci]
stores:
  - {name: invoices, path: /var/invoices, writers: [billing, shop], allow_skipped: true}
  - {name: disk, path: disk.vol, writers: vm}
  - {name: shop, db: "env:SHOP_DB", exclude: ["log.*"], fire_triggers: true, db_timeout: 2m}
  - {name: cards, db: "sqlite:app.db", table: cards, key: [id], column: number}
  - name: backups
    s3: s3://backups/daily/
    endpoint: http://127.0.0.1:8333
    region: eu-west-1
    instance_role: true
    unconditional: true
    no_acl: true
    concurrency: 4
    wait_uploads: 0s
    may_be_empty: true
