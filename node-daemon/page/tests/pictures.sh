#!/bin/sh
# Takes the screenshots in docs/how-to anew. Needs install.sh, and the packages fonts-inter and pngquant.
set -eu
cd "$(dirname "$0")/../../.."
PAGE_PICTURES=$PWD/docs/how-to cargo test -p cluster-page --test browser -- --ignored
pngquant --force --strip --ext .png 64 docs/how-to/page-*.png
