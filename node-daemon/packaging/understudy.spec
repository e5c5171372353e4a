# `release` defines release_version, glibc, and tree: the directory with the files. Nothing is compiled here.
# One package serves RHEL and SLES, so it uses no macro and no package name of either.
%global debug_package %{nil}
%global __os_install_post %{nil}
%global _build_id_links none
# rpm 4.14 may lack zstd, and refuses MD5 in FIPS mode.
%global _binary_payload w6.xzdio
%global _binary_filedigest_algorithm 8
%global replaced corosync corosync-qdevice pacemaker pacemaker-cli pacemaker-remote pacemaker-schemas

Name: understudy
Version: %{release_version}
Release: 1
Summary: Node of a high-availability cluster
License: MIT OR Apache-2.0
AutoReqProv: no
Requires: libc.so.6(GLIBC_%{glibc})(64bit), libgcc_s.so.1()(64bit)
Requires(pre): /usr/bin/getent, /usr/sbin/groupadd, /usr/sbin/useradd
# Not Recommends: dnf would remove them with this package, even if a running node refuses its removal.
Suggests: resource-agents, fence-agents, openssl, iputils, curl, libgnutls.so.30()(64bit)
# The versions are those whose interfaces the node has.
Provides: corosync = 3.1.7, pacemaker = 3.0.1, pacemaker-cli = 3.0.1

%description
When the machine that runs a service dies, another takes its place. Reads the
configuration of Pacemaker and corosync, runs the same agents and answers the
same commands.

%install
cp -a "%{tree}/." "%{buildroot}"
# Directories that other packages also use stay theirs.
find "%{buildroot}" -mindepth 1 ! -type d -printf '/%%P\n' -o -printf '%%%%dir /%%P\n' |
    sed -E '/^%%dir/ { /understudy|fallback\.d/!d }; s,^/usr/share/licenses/,%%license &,' >files

%files -f files
%defattr(-,root,root,-)

%pre
# Alert agents run as this user, and the packages of crmsh and pcs expect it.
getent group haclient >/dev/null || groupadd --system haclient
getent passwd hacluster >/dev/null ||
    useradd --system --gid haclient --home-dir /var/lib/pacemaker --shell /sbin/nologin hacluster

%post
/usr/sbin/node-daemon install --packaged

%preun
# Fails while the node runs, and rpm then keeps the package.
if [ "$1" = 0 ]; then /usr/sbin/node-daemon install --packaged --remove; fi

%postun
if [ -d /run/systemd/system ]; then systemctl daemon-reload || true; fi

%triggerin -- %{replaced}
# Our commands, agents and schemas give way to new ones, and take the place of removed ones.
/usr/sbin/node-daemon install --only commands >/dev/null

%triggerpostun -- %{replaced}
/usr/sbin/node-daemon install --only commands >/dev/null
