#!/bin/sh
# Downloads the peers of the `outage` benchmark, and the dependencies that this host lacks. Installs nothing.
set -eu
fetch() {
    folder=/usr/local/lib/understudy-tests/outage/$1
    mkdir -p "$folder/partial"
    rm -f "$folder"/*.deb
    apt-get install -y -qq --download-only --reinstall --no-install-recommends -o Dir::Cache::archives="$folder" "$@"
}
fetch patroni python3-etcd etcd-server etcd-client
fetch keepalived
fetch resource-agents-paf
