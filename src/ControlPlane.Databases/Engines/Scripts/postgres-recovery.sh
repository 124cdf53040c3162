#!/bin/sh -e
# Precedes postgres-data.sh. A restore to a time leaves segments in recovery/, which recover replays.

# Replays up to the target $1, which is a setting. On another port, so that no client connects.
replay() {
  timeline=`cat recovery/timeline 2>/dev/null` || timeline=current
  postgres -h '' -k /tmp -p 5433 -c hot_standby=off -c lc_messages=C -c logging_collector=off \
    -c recovery_target_action=promote -c recovery_target_timeline="$timeline" -c "$1" \
    -c restore_command='test -e ../recovery/%f.gz && gzip -d <../recovery/%f.gz >%p && touch ../recovery/%f.gz.read' \
    2>/tmp/recovery.log &
  while kill -0 $! 2>/dev/null && ! pg_isready -q -p 5433 -U "$ADMIN_USER" -d postgres; do sleep 1; done
  kill -INT $! 2>/dev/null || true
  wait $! || true
  tail -n 12 /tmp/recovery.log
}
require_all_read() {
  for file in recovery/*.gz; do
    if [ -e "$file" ] && [ ! -e "$file.read" ]; then echo "recovery ended before $file; undo the restore"; exit 1; fi
  done
}

unpack() {
  rm -rf /tmp/wal
  mkdir /tmp/wal
  for packed; do gzip -d <"recovery/$packed.gz" >"/tmp/wal/$packed"; done
}
# It always ends with an error, at the first record that continues in a missing segment.
wal_records() { TZ=UTC pg_waldump -p /tmp/wal "$@" 2>/dev/null || true; }
# Prints POSITION,TIME for each commit, and for each end of a backup, before which a recovery cannot stop. Without its
# century, a time fits the shell's integers.
stopping_points() {
  wal_records "$@" | grep -E '^rmgr: (Transaction|XLOG) ' | sed -En '
    s/^.* lsn: ([^,]*),.* desc: COMMIT(_PREPARED [0-9]*:)? 20([-0-9]* [0-9:.]*).*/\1,\3/
    s/^.* lsn: ([^,]*),.* desc: BACKUP_END.*/\1,0/
    /^rmgr/d; s/[-:. ]//g; p'
}
# A recovery to a time stops at the first commit after it, and DROP DATABASE takes effect before its commit. So if a
# drop may follow the time $1, this sets $stop to the position of the last commit up to that time.
find_stop() {
  stop='' drops=''
  command -v pg_waldump >/dev/null || return 0
  limit=`echo "$1" | sed 's/^20//; s/+00//; s/[-:. ]//g'`
  set --
  for file in recovery/*.gz; do
    [ -e "$file" ] || return 0
    case $file in *.history.gz) continue; esac
    segment=${file#recovery/}
    segment=${segment%.gz}
    unpack "$segment"
    first=`stopping_points -r Transaction -n 100 "$segment" | sed -n '1s/.*,//p'`
    if [ -n "$first" ] && [ "$first" -le "$limit" ]; then drops=''; set --; fi
    set -- "$@" "$segment"
    if wal_records -r Database "$segment" | grep -q 'desc: DROP'; then drops=yes; fi
  done
  # Two at a time, because a record can span them.
  while [ -n "$drops" ] && [ $# -gt 0 ]; do
    unpack "$1" ${2:+"$2"}
    for point in `stopping_points "$1" ${2:+"$2"}`; do
      [ "${point#*,}" -le "$limit" ] || break 2
      stop=${point%,*}
    done
    shift
  done
  rm -rf /tmp/wal
}

recover() {
  if [ -e recovery ]; then
    if [ -e pgdata/backup_label ]; then touch pgdata/recovery.signal; fi
    target=`cat recovery/target`
    if [ -e pgdata/recovery.signal ]; then
      [ -z "$target" ] || find_stop "$target"
      if [ -n "$stop" ]; then replay "recovery_target_lsn=$stop"; else replay "recovery_target_time=$target"; fi
    fi
    # No transaction committed after the target, so the end of the log has the state of that time.
    if [ -e pgdata/recovery.signal ] && grep -q 'ended before configured recovery target' /tmp/recovery.log; then
      require_all_read
      replay recovery_target_time=
    fi
    if [ -e pgdata/recovery.signal ]; then echo 'recovery failed; undo the restore'; exit 1; fi
    [ -n "$target" ] || require_all_read
    # Otherwise the start would create an empty one.
    if ! offline app </dev/null >/dev/null; then
      echo 'the database app of that time cannot be opened; undo the restore, and choose an earlier time'; exit 1
    fi
  fi
  discard recovery
}
