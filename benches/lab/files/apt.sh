#!/bin/sh
# "apt install" without a mirror. A package must be downloaded, or installed on the host. As on Debian, its service starts.
set -eu
[ "$1" = install ]
shift
for package; do
    case $package in -*) continue ;; *.deb) exec /usr/bin/apt install "$@" ;; esac
    if [ -e "@UNPACKED@/$package.deb" ]; then
        dpkg --fsys-tarfile "@UNPACKED@/$package.deb" | tar -xC / --keep-directory-symlink
    else
        dpkg --status "$package" >/dev/null
    fi
    case $package in
    dlm-controld) unit=dlm ;;
    nfs-kernel-server) unit=nfs-server && systemctl enable --now rpcbind ;;
    *) unit=$package ;;
    esac
    [ ! -e "/lib/systemd/system/$unit.service" ] || systemctl enable --now "$unit"
done
