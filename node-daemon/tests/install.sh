#!/bin/sh
# Installs what the tests of node-daemon need besides the workspace: a browser for the survey's page; for live
# clusters what makes and breaks networks, and a real service with its agents; and a classic cluster, whose
# daemons are not to start by themselves.
set -eu
missing=
for package in chromium iproute2 nftables util-linux postgresql resource-agents \
    corosync pacemaker pacemaker-resource-agents procps strace binutils \
    iputils-ping systemd systemd-sysv dbus libaio1 libwrap0 openssh-client crmsh pcs libxml2-utils; do
    dpkg -s "$package" >/dev/null 2>&1 || missing="$missing $package"
done
if [ -n "$missing" ]; then
    apt-get update -qq
    policy=/usr/sbin/policy-rc.d
    if [ -e "$policy" ]; then policy=; else
        printf '#!/bin/sh\ncase "$1" in corosync | pacemaker* | pcsd*) exit 101 ;; esac\n' >"$policy"
        chmod +x "$policy"
    fi
    # shellcheck disable=SC2086
    DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends $missing >/dev/null
    if [ -n "$policy" ]; then rm "$policy"; fi
fi
# The package for remote nodes cannot be installed beside pacemaker; its daemon can.
classic=/usr/local/lib/understudy-tests
if [ ! -x "$classic/pacemaker-remoted" ]; then
    scratch=$(mktemp -d)
    (cd "$scratch" && apt-get download -qq pacemaker-remote 2>/dev/null && dpkg -x pacemaker-remote_*.deb .)
    mkdir -p "$classic"
    cp "$scratch/usr/sbin/pacemaker-remoted" "$classic/"
    rm -r "$scratch"
fi
# Others need corosync to be installed as a service; their programs do not.
for program in sbd corosync-notifyd; do
    [ ! -x "$classic/$program" ] || continue
    scratch=$(mktemp -d)
    (cd "$scratch" && apt-get download -qq "$program" 2>/dev/null && dpkg -x "$program"_*.deb .)
    cp "$scratch/usr/sbin/$program" "$classic/"
    rm -r "$scratch"
done
# Installed, these would start as services.
if [ ! -x "$classic/promtool" ]; then
    scratch=$(mktemp -d)
    (cd "$scratch" && apt-get download -qq prometheus 2>/dev/null && dpkg -x prometheus_*.deb .)
    cp "$scratch/usr/bin/prometheus" "$scratch/usr/bin/promtool" "$classic/"
    rm -r "$scratch"
fi
if [ ! -x "$classic/haproxy" ]; then
    scratch=$(mktemp -d)
    (cd "$scratch" && apt-get download -qq haproxy 2>/dev/null && dpkg -x haproxy_*.deb .)
    apt-get satisfy -y -qq --no-install-recommends "$(dpkg-deb -f "$scratch"/haproxy_*.deb Depends)" >/dev/null
    cp "$scratch/usr/sbin/haproxy" "$classic/"
    rm -r "$scratch"
fi
if [ ! -x "$classic/corosync-qdevice" ]; then
    scratch=$(mktemp -d)
    (cd "$scratch" && apt-get download -qq corosync-qdevice 2>/dev/null && dpkg -x corosync-qdevice_*.deb .)
    cp "$scratch"/usr/sbin/corosync-qdevice* "$classic/"
    rm -r "$scratch"
fi
# The lab's machines install these themselves, and cannot reach a mirror.
for package in corosync corosync-qdevice crmsh openssh-server pacemaker pacemaker-common \
    pacemaker-resource-agents resource-agents-paf sbd; do
    [ ! -e "$classic/$package.deb" ] || continue
    (cd "$classic" && apt-get download -qq "$package" 2>/dev/null && mv "$package"_*.deb "$package.deb")
done
"$(dirname "$0")/../../quorum/tests/install.sh"
chromium --version
