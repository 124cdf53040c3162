#!/bin/sh -e
# Unpacks Patroni and whatever else the image lacks for it into patroni/, without root.
command -v apt-get >/dev/null || { echo 'the image has neither Patroni 4 nor apt-get' >&2; exit 1; }
mkdir -p /tmp/lists/partial /tmp/archives/partial patroni
fetch() { apt-get -qqy -o Dir::State::Lists=/tmp/lists -o Dir::Cache=/tmp -o Debug::NoLocking=1 "$@" >&2; }
fetch update
fetch install --download-only --no-install-recommends patroni
for package in /tmp/archives/*.deb; do dpkg-deb -x "$package" patroni; done
rm -rf patroni/usr/share/doc patroni/usr/share/man
# shellcheck disable=SC2034 # For postgres-patroni.sh, which follows.
patroni_root=/data/patroni
