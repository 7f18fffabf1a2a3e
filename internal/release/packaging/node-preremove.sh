#!/bin/sh
set -e

# dpkg passes "remove" and rpm 0, unless this is an upgrade.
case $1 in remove | 0) ;; *) exit 0 ;; esac
[ -d /run/systemd/system ] || exit 0

# Debian's wrapper asks the administrator's policy-rc.d first.
invoke=$(command -v deb-systemd-invoke || echo systemctl)
for unit in @UNITS@; do
	[ ! -f "/etc/systemd/system/$unit" ] || continue # installed by hand, and not ours to stop
	"$invoke" stop "$unit" || true
done
