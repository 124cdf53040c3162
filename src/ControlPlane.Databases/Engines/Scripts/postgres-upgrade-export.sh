#!/bin/sh -e
# Dumps all roles and databases, and their settings, into the volume of the next major version. No client can connect.
command -v pg_dumpall >/dev/null || { echo 'the current image has no pg_dumpall'; exit 1; }
[ -e pgdata ] || { echo 'the volume has no data'; exit 1; }
# shellcheck disable=SC2154 # postgres-data.sh sets it.
start_privately ${archiving:+"$archiving"}
pg_dumpall -U "$ADMIN_USER" -l postgres --quote-all-identifiers -f /next/upgrade.sql
for file in postgresql.auto.conf pg_hba.conf; do cat "pgdata/$file" >"/next/$file"; done
stop_server
