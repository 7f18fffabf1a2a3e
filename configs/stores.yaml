# Every place that holds objects of one keyset. See docs/rotation.md.
version: 1
keyset: orders
stores:
  - {name: invoices, path: /var/invoices, writers: [billing]}
  - {name: shop, db: "env:SHOP_DB", writers: [shop]}
  - {name: uploads, s3: "s3://uploads/scans/", writers: [scanner]}
