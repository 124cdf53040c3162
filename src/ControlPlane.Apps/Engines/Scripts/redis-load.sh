#!/bin/sh -e
# Stores the snapshot on standard input under the ID $1, and checks it.
# shellcheck disable=SC2086 # $1 is a hexadecimal ID, which needs no quotes.
rm -f import-*
cat >import-$1
log=`redis-check-rdb import-$1 2>&1` || { echo "$log" >&2; exit 1; }
