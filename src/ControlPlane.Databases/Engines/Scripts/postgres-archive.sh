#!/bin/sh -e
# The archive_command: compresses the segment with the name $2 into outbox/. The first backup creates that directory.
# Rather than fill the volume, it drops the segment, which ends the recoverable range.
[ -d outbox ] || exit 0
store() {
  used=`used_kib outbox`
  if [ "$used" -lt 1048576 ] && [ "${used}0" -lt "`free_kib`" ] && gzip <"pgdata/pg_wal/$1" >outbox/partial &&
    touch -r "pgdata/pg_wal/$1" outbox/partial && sync outbox/partial &&
    mv outbox/partial "outbox/${1%.partial}.gz" && sync outbox; then
    return
  fi
  rm -f outbox/partial
  touch outbox/dropped || true
  echo "warning: dropped the WAL segment $1, because /data/outbox is full" >&2
}
segments_before() {
  for file in pgdata/pg_wal/"${1%????????????????.partial}"*; do
    case $file in */"$1") return ;; *.*) ;; *) echo "${file##*/}"; esac
  done
}
case $2 in
  *.partial)
    # A promoted standby has the end of the former timeline, which may be lost in the former primary's outbox.
    for name in `segments_before "$2" | tail -n 4`; do store "$name"; done
    # No commit was acknowledged between its last write and now.
    touch "pgdata/pg_wal/$2"
    store "$2" ;;
  *.*) ;;
  *) store "$2"
esac
