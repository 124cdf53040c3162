#!/bin/sh -e
# The archive_command: compresses the segment with the name $2 into outbox/. The first backup creates
# that directory. Rather than fill the volume, it drops the segment, which ends the recoverable range.
# A promoted standby has the end of the previous timeline. No commit was acknowledged between that and now.
source=pgdata/pg_wal/$2 name=${2%.partial}
case $2 in *.partial) touch "$source" ;; *.*) exit 0; esac
[ -d outbox ] || exit 0
used=`used_kib outbox`
if [ "$used" -lt 1048576 ] && [ "${used}0" -lt "`free_kib`" ] && gzip <"$source" >outbox/partial &&
  touch -r "$source" outbox/partial && sync outbox/partial && mv outbox/partial "outbox/$name.gz" && sync outbox; then
  exit 0
fi
rm -f outbox/partial
touch outbox/dropped || true
echo "warning: dropped the WAL segment $2, because /data/outbox is full" >&2
