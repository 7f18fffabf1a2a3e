#!/bin/sh
# Rotates the objects of two keysets at a storage party, and renews the header list beside this
# script. Run it daily, with TAE_CONFIG set; see "Every day" in docs/uae.md.
cd "$(dirname "$0")" || exit 1
status=0
for keyset in orders orders-eu; do
  ssh storage tae-client token headers /data |
    tae-client token issue --keyset "$keyset" |
    ssh storage tae-client token apply /data || status=1
done

# Replace the list by renaming, so that no pass reads half of one.
ssh storage tae-client token headers /data > archive.headers.new
case $? in
  0) ;;
  20) status=1 ;; # the list is complete, and names what could not be read
  *) exit 1 ;;
esac
mv archive.headers.new archive.headers || exit 1
exit $status
