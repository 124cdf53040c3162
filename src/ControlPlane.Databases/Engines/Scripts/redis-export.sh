#!/bin/sh -e
# Writes a snapshot to standard output, through a file with the ID $1.
# shellcheck disable=SC2064,SC2086 # $1 is a hexadecimal ID that never changes.
trap "rm -f export-$1" EXIT
log=`redis-cli --rdb export-$1 2>&1` || { echo "$log" >&2; exit 1; }
cat export-$1
