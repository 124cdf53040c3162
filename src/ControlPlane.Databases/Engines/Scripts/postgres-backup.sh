#!/bin/sh -e
# Fills snapshot/ with the content of a new volume. A full volume would stop the server, so the space is checked first.
discard snapshot
[ ! -e pgdata/standby.signal ] || { echo 'this member is not the primary; try again'; exit 1; }
size=`sql -c 'select ceil(sum(pg_database_size(oid)) / 1024) + 65536 from pg_database'`
free=`free_kib`
[ "$free" -gt "$size" ] || { echo "it needs $size KiB, and $free are free; raise databases.postgres.size"; exit 1; }
if [ -n "$CONTROLPLANE_WAL_ARCHIVE" ]; then mkdir -p outbox; rm -f outbox/dropped; fi
# Without the record, a restore rebuilds the indexes.
check_collations || true
pg_basebackup -U "$ADMIN_USER" -c fast -D snapshot/pgdata || { discard snapshot; exit 1; }
# The leader reads the first segment from this line.
if [ -n "$CONTROLPLANE_WAL_ARCHIVE" ]; then grep '^START WAL' snapshot/pgdata/backup_label; fi
