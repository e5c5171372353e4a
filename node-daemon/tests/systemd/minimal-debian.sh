#!/bin/bash
# minimal-debian.sh SUITE ROOT PACKAGE...: builds a Debian with only apt and systemd in ROOT, once. Downloads into it
# the packages in $DOWNLOAD, and what they and these package files depend on, so that a machine can install them without a mirror.
set -euo pipefail
suite=$1 root=$2
shift 2
if [ ! -d "$root" ]; then
    # shellcheck disable=SC2016 # apt expands it
    mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
    rm -rf "$root.new"
    mkdir -p "$root.new"
    unshare --mount mmdebstrap --quiet --variant=apt --include=systemd-sysv --dpkgopt=force-unsafe-io "$suite" "$root.new" "$mirror"
    mv "$root.new" "$root"
fi
cp "$@" "$root/tmp/"
chroot "$root" sh -ec "apt-get -qq update; apt-get -qq --download-only --no-install-recommends install /tmp/*.deb $DOWNLOAD"
rm "$root"/tmp/*.deb
