# shellcheck shell=bash disable=SC2034
# The arguments, directories and architectures of `release` and `test`.
set -euo pipefail
umask 022
cd "$(dirname "$0")/../.."
glibc=2.28
target=$(realpath -m "${CARGO_TARGET_DIR:-target}")
dist=$target/dist
version=$(sed -n 's/^version = "\(.*\)"/\1/p' Cargo.toml)

fail() {
    echo "$0: $*" >&2
    exit 1
}

need() {
    for tool; do command -v "$tool" >/dev/null || fail "$tool is missing; see docs/how-to/install.md"; done
}

select_architecture() {
    case $1 in
    x86_64 | x86-64 | amd64) machine=x86_64 debian=amd64 conda=linux-64 emulator= ;;
    aarch64 | arm64) machine=aarch64 debian=arm64 conda=linux-aarch64 emulator=qemu-aarch64 ;;
    *) fail "unknown architecture $1; usage: ${0##*/} [x86_64] [aarch64]" ;;
    esac
    triple=$machine-unknown-linux-gnu
    toolchain=$target/toolchains/$machine
    sysroot=$toolchain/$machine-conda-linux-gnu/sysroot
    deb=understudy_${version}_$debian.deb
    rpm=understudy-$version-1.$machine.rpm
    compat_deb=understudy-compat_${version}_$debian.deb
    compat_rpm=understudy-compat-$version-1.noarch.rpm
    archive=understudy-$version-$machine-linux
}

(($#)) || set -- x86_64 aarch64
for architecture; do select_architecture "$architecture"; done
[ "$(uname -m)" = x86_64 ] || fail "this runs only on x86-64"
