#!/bin/sh
# Installs what the tests of the page need besides the workspace: a browser, axe-core, and tools for certificates.
set -eu
missing=
for package in chromium openssl curl; do
    dpkg -s "$package" >/dev/null 2>&1 || missing="$missing $package"
done
if [ -n "$missing" ]; then
    apt-get update -qq
    # shellcheck disable=SC2086
    DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends $missing >/dev/null
fi
tools=$(dirname "$0")/../../../.ci/javascript
[ -d "$tools/node_modules/axe-core" ] || npm ci --silent --no-audit --no-fund --prefix "$tools"
