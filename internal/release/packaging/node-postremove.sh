#!/bin/sh
set -e

# After dpkg's "remove", the units stay enabled for the next installation. rpm has no such state.
case $1 in purge | 0)
	for unit in @UNITS@; do # systemctl disable needs the unit's file, which is gone
		[ -f "/etc/systemd/system/$unit" ] || rm -f /etc/systemd/system/*.wants/"$unit"
	done
	# The user stays, so that no other gets its number and with it the keys.
	echo "tae-node keeps the user tae, and all in /var/lib/tae, /var/backups/tae and /etc/tae"
	;;
esac
[ ! -d /run/systemd/system ] || systemctl daemon-reload || true
