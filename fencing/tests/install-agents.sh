#!/bin/sh
# Installs the fence agents of Debian that the tests in real_agents run, what plays the hardware for them, and
# strace for the watchdog's tests.
set -eu
export DEBIAN_FRONTEND=noninteractive
apt-get update
apt-get install --yes --no-install-recommends \
    fence-agents cluster-glue ipmitool openipmi iputils-ping strace
