#!/bin/sh -e
# Ends the current segment, and waits until the leader has stored it. Fails if the archive has a gap.
[ -n "$CONTROLPLANE_WAL_ARCHIVE" ] && [ -d outbox ] || exit 0
# The times of batches are in whole seconds.
sleep 1
sql -o /dev/null -c 'set synchronous_commit = local' -c 'select txid_current()'
segment=`sql -c 'select pg_walfile_name(pg_switch_wal())'`
left=90
while [ -n "`find pgdata/pg_wal/archive_status outbox -name "$segment.ready" -o -name "$segment.gz" 2>&1`" ]; do
  left=$((left - 1))
  [ $left -gt 0 ] || exit 1
  sleep 1
done
[ ! -e outbox/dropped ]
