warn_of_programs tae-client tae-kms

if [ -d /run/systemd/system ] && systemctl --quiet is-active 'tae-volume@*'; then
	echo "served volumes run the previous program; restart each tae-volume@ unit while nothing uses its volume"
fi
