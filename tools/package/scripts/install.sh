#!/bin/sh
# After an installation or an upgrade. Nodes go on as they are: restart them one after the other.
set -e
getent passwd wirepaxos >/dev/null ||
	useradd --system --user-group --home-dir /var/lib/wirepaxos --shell /usr/sbin/nologin wirepaxos
for state in /var/lib/wirepaxos /var/lib/paxoskv; do
	[ -d "$state" ] || install -d -o wirepaxos -g wirepaxos -m 0700 "$state"
done
if [ -d /run/systemd/system ]; then systemctl daemon-reload; fi
manual=/usr/share/doc/wirepaxos
case "$1 $2" in
"configure " | "1 ") # the first installation, of Debian and of RPM
	echo "wirepaxos is installed. \`wirepaxos demo\` tries it on this machine. The manual begins at"
	echo "$manual/README.md. For the store, follow \"First install\" in store.md there."
	;;
*)
	echo "Nodes run the old wirepaxos until they restart: see \"An upgrade\" in $manual/upgrading.md"
	# Without this, a reboot of all machines could be the first to show that the nodes need a step.
	for settings in "$DPKG_ROOT"/etc/wirepaxos/paxoskv-*.env "$DPKG_ROOT"/etc/wirepaxos/node-*.env; do
		named='^[^#]*((PAXOSKV|WIREPAXOS)_(KEY|INSECURE)=|--key|--insecure|--experiment)'
		if [ -f "$settings" ] && ! grep -Eq "$named" "$settings"; then
			echo "warning: $settings names no key, so that node may refuse its next start." \
				"The upgrade steps in $manual/CHANGELOG.md say what to add."
		fi
	done
	;;
esac
