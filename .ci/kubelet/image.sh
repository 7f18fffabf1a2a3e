#!/bin/bash
# Builds and imports the images of the test, the product's from the static programs in BIN.
# Run it in the namespaces of up.sh.
set -euo pipefail
umask 022
bin=${1:?usage: image.sh BIN} socket=/run/kube/containerd.sock
[[ -S $socket ]] || { echo "image.sh: enter the namespaces of up.sh first" >&2; exit 1; }
tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT

import() ( # DIRECTORY NAME CONFIG
  cd "$tmp"
  tar -cf layer.tar -C "$1" .
  printf '{"os": "linux", "architecture": "%s", "config": %s, "rootfs": {"type": "layers", "diff_ids": ["sha256:%.64s"]}}' \
    "$(dpkg --print-architecture)" "$3" "$(sha256sum layer.tar)" >config.json
  printf '[{"Config": "config.json", "RepoTags": ["%s"], "Layers": ["layer.tar"]}]' "$2" >manifest.json
  tar -cf image.tar manifest.json config.json layer.tar
  ctr --address $socket --namespace k8s.io images import image.tar
)

install -D /usr/bin/catatonit "$tmp/pause/pause"
import pause localhost/pause:dev '{"User": "65535:65535", "Entrypoint": ["/pause", "-P"]}'

# Keep this like the last stage of configs/docker/Dockerfile.
install -D -m 644 -t "$tmp/tae/etc/ssl/certs" /etc/ssl/certs/ca-certificates.crt
install -D -t "$tmp/tae/usr/local/bin" "$bin"/tae-{node,client,kms}
install -d -m 1777 "$tmp/tae/tmp"
install -d -m 700 -o 65532 -g 65532 "$tmp/tae/data"
import tae localhost/tae:dev '{"User": "65532:65532", "Env": ["PATH=/usr/local/bin"], "Volumes": {"/data": {}},
  "ExposedPorts": {"7700/tcp": {}}, "StopSignal": "SIGTERM",
  "Entrypoint": ["/usr/local/bin/tae-node"], "Cmd": ["run", "--dir", "/data"]}'

# Like configs/docker/Dockerfile.audit-ship, but with Debian's rclone, which needs its libraries.
install -D -t "$tmp/ship/usr/local/bin" "$bin"/tae-node /usr/bin/rclone
for library in $(ldd /usr/bin/rclone | grep -o '/[^ ]*'); do install -D "$library" "$tmp/ship$library"; done
import ship localhost/tae-audit-ship:dev '{"User": "65532:65532", "Env": ["PATH=/usr/local/bin"], "Entrypoint": ["/usr/local/bin/tae-node"]}'

# The maintenance pod's tools, and an application that logs the outcome of each round trip.
install -D /bin/busybox "$tmp/tools/bin/busybox"
for tool in sed sh sleep tar wget; do ln -s busybox "$tmp/tools/bin/$tool"; done
cat >"$tmp/tools/application" <<'END'
call() { wget -qO- --header "X-Vault-Token: $VAULT_TOKEN" --post-data "{\"$2\":\"$3\"}" "$VAULT_ADDR/v1/transit/$1/orders"; }
while sleep 0.2; do
  value=$(call encrypt plaintext bQ== | sed 's/.*"ciphertext":"\([^"]*\)".*/\1/')
  case $(call decrypt ciphertext "$value") in
  *'"bQ=="'*) echo "passed ${value:0:9}" ;;
  *) echo failed ;;
  esac
done
END
import tools localhost/tools:dev '{"Env": ["PATH=/bin"]}'
import tools localhost/orders:dev '{"Env": ["PATH=/bin"], "Entrypoint": ["/bin/sh", "/application"]}'
