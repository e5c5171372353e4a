#!/bin/sh
# package.sh DEB: installs the package beside Debian's corosync and pacemaker, then upgrades and purges those.
# It replaces systemctl with a stub.
set -eu
# Only a machine of the lab may run this.
[ -n "$LAB_MACHINE" ]
mountpoint -q /share
cp "$1" /run/understudy.deb

fail() {
    echo "FAILED: $*" >&2
    exit 1
}

# Units are active while /run/active exists. A stop that systemd would carry out is noted in /run/stopped.
cat >/usr/bin/systemctl.new <<'END'
#!/bin/sh
case "$*" in
*is-active*) if [ -e /run/active ]; then echo active; else exit 3; fi ;;
*is-enabled*) exit 1 ;;
*stop\ * | *restart\ *)
    grep -qs RefuseManualStop=yes /run/systemd/system/understudy.service.d/* && exit 4
    echo "$*" >>/run/stopped ;;
esac
END
chmod +x /usr/bin/systemctl.new
mv /usr/bin/systemctl.new /usr/bin/systemctl
mkdir -p /run/systemd/system /etc/corosync /var/lib/pacemaker/cib
rm -f /usr/sbin/policy-rc.d /var/lib/man-db/auto-update
kept="/etc/corosync/corosync.conf /etc/corosync/authkey /etc/pacemaker/authkey /var/lib/pacemaker/cib/cib.xml"
for file in $kept; do echo "$file" >"$file"; done
aliases=/etc/understudy/unit-aliases

umask 027
dpkg -i /run/understudy.deb
[ ! -L $aliases/corosync.service ] || fail "the package took over a stopped Pacemaker node"
node-daemon install --only names
[ "$(stat -c %a /etc/understudy)" = 755 ] || fail "a mode depends on the umask"
mkdir /run/generated
/usr/lib/systemd/system-generators/understudy-unit-aliases /run/generated
[ "$(readlink /run/generated/corosync.service)" = /usr/lib/systemd/system/understudy-messaging.service ] ||
    fail "corosync.service is no alias"

node-daemon install --remove --only names
dpkg -i /run/understudy.deb
[ ! -L $aliases/corosync.service ] || fail "an upgrade switched the stack back"
node-daemon install --only names

: >/run/active
dpkg -i /run/understudy.deb
if dpkg --remove understudy; then fail "the package was removed under a running node"; fi
[ "$(dpkg-query -W -f '${db:Status-Status}' understudy)" = installed ] || fail "the refusal broke the package"
dpkg --purge --force-depends corosync pacemaker pacemaker-cli-utils pacemaker-common
[ ! -e /run/stopped ] || fail "a package stopped the node: $(cat /run/stopped)"
[ ! -e /run/systemd/system/understudy.service.d/dpkg.conf ] || fail "stops are still refused"
for file in $kept; do [ "$(cat "$file")" = "$file" ] || fail "$file is lost"; done
[ "$(readlink /usr/sbin/crm_mon)" = node-daemon ] || fail "crm_mon is lost"
[ -d /var/log/corosync ] || fail "the log directory is lost"

rm /run/active
# This system may have packages, such as crmsh, that depend on what ours provides.
dpkg --purge --force-depends understudy
for file in /usr/sbin/crm_mon /usr/sbin/pacemaker-remoted $aliases/corosync.service; do
    if [ -e "$file" ] || [ -L "$file" ]; then fail "$file is left"; fi
done
for file in $kept; do [ -e "$file" ] || fail "our purge deleted $file"; done
