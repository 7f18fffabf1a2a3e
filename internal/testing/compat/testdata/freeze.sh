#!/usr/bin/env bash
# Writes the fixture of a release with that release's own code:
#   freeze.sh CHECKOUT /absolute/path/COMMIT.zip
# All keys and passphrases in it are generated here and protect nothing else.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd) work=$(mktemp -d)
mkdir -p "$work"/fixture/{backups,closed,destroyed,objects,receipts,tokens,uae}
(cd "$1" && go build -o "$work/bin/" ./cmd/... && go run "$here/freeze_uae.go" "$work/fixture/uae")
cd "$work/fixture"
export PATH=$work/bin:$PATH TAE_CONFIG=cluster/client.yaml
tae-node dev --dir cluster >"$work/log" &
cluster=$!
trap 'kill $cluster 2>/dev/null || true; rm -rf "$work"' EXIT
until grep -q ready "$work/log"; do kill -0 $cluster; sleep 1; done

everywhere() { for n in n1 n2 n3; do tae-node "$@" --dir cluster/$n; done; }
next_epoch() { tae-node keyset rotate "$keyset" --dir cluster/n1; sleep 2; }
client() { tae-client --keyset "$keyset" "$@"; }
# Objects are named KEYSET.PLAINTEXT.DESCRIPTION.
encrypt_all() { # plaintext
	for mode in $modes; do
		client encrypt --aad frozen --mode "$mode" -o "objects/$keyset.$1.$mode-file" "$1"
		client encrypt --aad frozen --mode "$mode" < <(cat "$1") >"objects/$keyset.$1.$mode-pipe"
	done
}
message() {
	echo "{\"plaintext\":\"$(base64 <short)\"}" | client batch encrypt --aad frozen |
		sed -E 's/.*"ciphertext":"([^"]*)".*/\1/' | base64 -d
}

echo "stored by a release" >short
seq 13000 >long # two chunks
tae-node keyset create ring --threshold 2 --modes sealed,lattice,recrypt --dir cluster/n1
tae-node keyset create verified --threshold 2 --suite tae3 --dir cluster/n1
sleep 2
# Epoch 1 ends destroyed, 2 closed, 3 retired with all of objects/, and 4 active.
for entry in "default sealed layered" "ring lattice recrypt" "verified sealed"; do
	read -r keyset modes <<<"$entry"
	message >"destroyed/$keyset.short.message"
	message >"objects/$keyset.short.message"
	encrypt_all short
	client encrypt --aad frozen --armor -o "objects/$keyset.short.armor" short
	client datakey --aad frozen -o "key-$keyset" --wrapped "objects/$keyset.key-$keyset.datakey"
	next_epoch
	message >"closed/$keyset.short.message"
	client rotate "objects/$keyset".*
	next_epoch
	client rotate "objects/$keyset".*
	encrypt_all long
	next_epoch
	client rotate --token-only tokens "objects/$keyset".*
	everywhere keyset destroy "$keyset" --epoch 1 --yes
	everywhere keyset close "$keyset" --epoch 2
done
# Leaves a decryption count in the nodes' ledgers.
tae-client decrypt --keyset ring --aad frozen --receipts receipts objects/ring.short.lattice-file
(umask 077 && echo "passphrase of the frozen backups" >backups/passphrase)
for n in n1 n2 n3; do
	tae-node share backup --with-identity -o backups/$n --backup-passphrase-file backups/passphrase --dir cluster/$n
done
kill $cluster
wait $cluster || true
rm cluster/n?/log
zip -qrX "$2" .
