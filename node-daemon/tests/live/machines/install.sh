#!/bin/sh
# Installs what the tests with containers need, after ../../install.sh. For amd64.
set -eu
apt-get update -qq
DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends podman runc iptables \
    busybox-static >/dev/null
