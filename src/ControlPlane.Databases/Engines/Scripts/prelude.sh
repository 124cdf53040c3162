#!/bin/sh -e
# Runs before every other script. A caller of wrong_image sets $found.
# shellcheck disable=SC2154 # The caller sets it.
# Debian keeps the server's programs out of the PATH.
PATH=/usr/lib/postgresql/$MAJOR_VERSION/bin:$PATH
cd /data
wrong_image() { echo "the image has $found; set an image with version $MAJOR_VERSION"; exit 1; }
free_kib() { df -Pk . | { read -r _; read -r _ _ _ free _; echo "$free"; }; }
used_kib() { du -sk "$1" 2>/dev/null | { read -r used _; echo "${used:-0}"; }; }
# The rename keeps a backup that is reading the directory from taking the rest for the whole.
discard() { rm -rf "$1.trash"; if [ -e "$1" ]; then mv "$1" "$1.trash" || rm -rf "$1"; rm -rf "$1.trash"; fi; }
# A pod of release 0.4 has no separate administrator.
sql() { psql -XqAt -U "${ADMIN_USER:-app}" -d postgres -v ON_ERROR_STOP=1 "$@"; }
