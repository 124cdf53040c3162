#!/bin/sh -e
# Stores the snapshot on standard input, of $2 KiB, under the ID $1, and checks its format.
rm -f import-*
if [ -e previous ] && [ "`free_kib`" -lt $(($2 * 2)) ]; then
  echo 'warning: the volume has no room for a third copy, so the data from before the last import is deleted now' >&2
  discard previous
fi
cat >"import-$1"
log=`redis-check-rdb "import-$1" 2>&1` || { echo "$log" >&2; exit 1; }
