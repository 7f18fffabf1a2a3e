#!/bin/sh
# Computes net pay from two encrypted CSV files on a temporary cluster of four nodes.
# Usage: run.sh [TIME.csv HR.csv]
set -eu
case $# in 0 | 2) ;; *) echo "usage: $0 [TIME.csv HR.csv]" >&2; exit 2 ;; esac

here=$(CDPATH='' cd "$(dirname "$0")" && pwd)
work=$(mktemp -d)
cluster=

step() { echo "== $*" >&2; }

start_cluster() {
	: >"$work/log"
	tae-node dev --nodes 4 --threshold 2 --require-full-checks --dir "$work/cluster" >>"$work/log" 2>&1 &
	cluster=$!
	until grep -qx ready "$work/log"; do
		kill -0 "$cluster" 2>/dev/null || { cat "$work/log" >&2; exit 1; }
		sleep 0.1
	done
}

stop_cluster() {
	[ -z "$cluster" ] || { kill "$cluster" 2>/dev/null && wait "$cluster"; } || true
	cluster=
}

# Creates a client, adds it to the cluster file and prints its public key.
new_client() {
	key=$(tae-client keygen -o "$work/$1.key")
	printf 'version: 1\ncluster: cluster/cluster.yaml\nkey_file: %s.key\n' "$1" >"$work/$1.yaml"
	echo "    $1: $key" >>"$work/cluster/cluster.yaml"
	echo "$key"
}

trap 'stop_cluster; rm -rf "$work"' EXIT
trap 'exit 130' HUP INT TERM

if ! command -v tae-node >/dev/null || ! tae-client compute check --help 2>/dev/null | grep -q DATASET; then
	step "Building the commands"
	go build -C "$here/../.." -o "$work/bin/" ./cmd/tae-node ./cmd/tae-client
	PATH=$work/bin:$PATH
fi

step "Creating four nodes, two sources and a reader"
start_cluster
stop_cluster
sed "s/TIME_KEY/$(new_client time)/; s/HR_KEY/$(new_client hr)/" "$here/pay.yaml" >"$work/pay.yaml"
new_client payroll >/dev/null

step "Each node's operator reviews and approves the formula"
tae-client compute check "$work/pay.yaml" "$here/pay.formula" >"$work/check"
cat "$work/check" >&2
for node in n1 n2 n3 n4; do
	cat >"$work/cluster/$node/policy.yaml" <<POLICY
version: 1
clients:
  time: {default: {$(grep '{write:' "$work/check")}}
  hr: {default: {$(grep '{write:' "$work/check")}}
  payroll: {default: {$(grep '{run:' "$work/check")}}
POLICY
done
start_cluster

step "Each source encrypts its table"
tae-client --config "$work/time.yaml" compute encrypt --batch 2027-01 --table time -o "$work/time.tab" "$work/pay.yaml" "${1:-$here/time.csv}" >&2
tae-client --config "$work/hr.yaml" compute encrypt --batch 2027-01 --table hr -o "$work/hr.tab" "$work/pay.yaml" "${2:-$here/hr.csv}" >&2

step "The reader gets net pay and the total cost"
tae-client --config "$work/payroll.yaml" compute run "$work/pay.yaml" "$here/pay.formula" "$work/time.tab" "$work/hr.tab"
