# `release` defines release_version, glibc, and tree and compat_tree: the directories with the files of the two packages.
# Nothing is compiled here. The packages serve RHEL and SLES, so they use no macro of either.
%global debug_package %{nil}
%global __os_install_post %{nil}
%global _build_id_links none
# rpm 4.14 may lack zstd, and refuses MD5 in FIPS mode.
%global _binary_payload w6.xzdio
%global _binary_filedigest_algorithm 8
%global replaced corosync pacemaker pacemaker-cli pacemaker-remote
%global watched %{replaced} corosync-qdevice pacemaker-schemas understudy-compat

Name: understudy
Version: %{release_version}
Release: 1
Summary: Node of a high-availability cluster
License: MIT OR Apache-2.0
Group: System Environment/Daemons
Packager: The Understudy developers
AutoReqProv: no
Requires: libc.so.6(GLIBC_%{glibc})(64bit), libgcc_s.so.1()(64bit), dbus, resource-agents
Requires(pre): /usr/bin/getent, /usr/sbin/groupadd, /usr/sbin/useradd
Recommends: (fence-agents-all or fence-agents), logrotate, openssl, iputils
Suggests: understudy-compat, curl, libgnutls.so.30()(64bit)

%description
When the machine that runs a service dies, another takes its place. Understudy
reads the configuration of Pacemaker and corosync, runs the same agents and
answers the same commands. This package can be installed beside those two.

%package compat
Summary: Understudy in place of Pacemaker and corosync
Group: System Environment/Daemons
BuildArch: noarch
AutoReqProv: no
Requires: understudy = %{version}-%{release}
# The versions are those whose interfaces the node has. The pcs of RHEL 9 accepts only 2.1.
Provides: corosync = 3.1.7
Provides: pacemaker = 3.0.1, pacemaker-cli = 3.0.1, pacemaker-remote = 3.0.1, pcmk-cluster-manager = 3.0.1
Provides: pacemaker = 2.1.5, pacemaker-cli = 2.1.5, pcmk-cluster-manager = 2.1.5
# Not Obsoletes: any upgrade from a repository with this package would then replace a running Pacemaker.
Conflicts: %{replaced}

%description compat
This package has Understudy's commands under the names of
Pacemaker's and corosync's, and satisfies the packages that depend on those.

%install
add() {
    cp -a "$1/." "%{buildroot}"
    # Directories that other packages also use stay theirs.
    find "$1" -mindepth 1 ! -type d -printf '/%%P\n' -o -printf '%%%%dir /%%P\n' |
        sed -E '/^%%dir/ { /understudy|fallback\.d|etc\/corosync/!d }; s,^/usr/share/licenses/,%%license &,'
}
add "%{tree}" >files
{ echo '%%defattr(-,root,root,-)'; %{?compat_tree:add "%{compat_tree}";} } >compat-files

%files -f files
%defattr(-,root,root,-)

%files compat -f compat-files

%pre
# Alert agents run as this user, and the packages of crmsh and pcs expect it. Each distribution reserves an id for it.
id=189
if grep -qs '^ID.*suse' /etc/os-release; then id=90; fi
add_user() { useradd --system --gid haclient --home-dir /var/lib/pacemaker --shell /sbin/nologin "$@" hacluster; }
getent group haclient >/dev/null || groupadd --system --force --gid $id haclient
getent passwd hacluster >/dev/null || add_user --uid $id 2>/dev/null || add_user

%post
# sbd changes to this directory.
for directory in /var/lib/pacemaker /var/lib/pacemaker/cores; do
    [ -d $directory ] || install -d -m 750 -o hacluster -g haclient $directory
done
/usr/sbin/node-daemon install --packaged || :

%posttrans compat
# Takes the unit names, which the removed packages may have had.
/usr/sbin/node-daemon install --packaged >/dev/null || :

%preun
# A refusal would not keep dnf from removing the agents under the running node, so the node stops while it has them.
if [ "$1" = 0 ]; then
    if [ -d /run/systemd/system ]; then
        systemctl stop understudy understudy-messaging understudy-remote understudy-arbiter || :
    fi
    /usr/sbin/node-daemon install --packaged --remove || :
fi

%postun
if [ -d /run/systemd/system ]; then systemctl daemon-reload || :; fi

%triggerin -- %{watched}
# Our commands, agents and schemas give way to new ones, and take the place of removed ones.
/usr/sbin/node-daemon install --only commands >/dev/null || :

%triggerun -- %{replaced}
# rpm renames a changed configuration file of a package that it removes, and deletes its empty directories.
if [ "$1" != 0 ] && [ "$2" = 0 ]; then
    for path in /etc/corosync/corosync.conf /etc/sysconfig/pacemaker /var/lib/pacemaker/cores \
        /var/lib/pacemaker/pengine /var/log/cluster /var/log/pacemaker; do
        [ ! -e $path ] || stat -c '%%n %%a %%u %%g' $path
    done >/run/understudy-kept-paths
fi

%triggerpostun -- %{watched}
if [ -s /run/understudy-kept-paths ]; then
    while read -r path mode owner group; do
        [ ! -e "$path" ] || continue
        case $path in
        /etc/*) [ ! -e "$path.rpmsave" ] || cp -p "$path.rpmsave" "$path" ;;
        *) install -d -m "$mode" -o "$owner" -g "$group" "$path" ;;
        esac
    done </run/understudy-kept-paths
    : >/run/understudy-kept-paths
fi
/usr/sbin/node-daemon install --only commands >/dev/null || :

%changelog
* Thu Dec 31 2026 The Understudy developers - %{release_version}-1
- See CHANGELOG.md.
