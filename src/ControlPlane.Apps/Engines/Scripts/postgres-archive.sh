#!/bin/sh -e
# The archive_command: compresses the segment at the path $1, with the name $2, into outbox/. The first backup creates
# that directory. Rather than fill the volume, it drops the segment, which ends the recoverable range.
case $2 in *.*) exit 0; esac
[ -d outbox ] || exit 0
used=`used_kib outbox`
if [ "$used" -lt 1048576 ] && [ "${used}0" -lt "`free_kib`" ] && gzip <"pgdata/$1" >outbox/partial &&
  touch -r "pgdata/$1" outbox/partial && sync outbox/partial && mv outbox/partial "outbox/$2.gz" && sync outbox; then
  exit 0
fi
rm -f outbox/partial
touch outbox/dropped || true
echo "warning: dropped the WAL segment $2, because /data/outbox is full" >&2
