#!/bin/sh -e
# Dumps all roles and databases, and their settings, into the volume of the next major version. No client can connect.
command -v pg_dumpall >/dev/null || { echo 'the current image has no pg_dumpall'; exit 1; }
[ -e pgdata ] || { echo 'the volume has no data'; exit 1; }
# shellcheck disable=SC2154 # postgres-data.sh sets it.
start_privately ${archiving:+"$archiving"}
mkdir /next/upgrade
pg_dumpall -U "$ADMIN_USER" -l postgres --globals-only --quote-all-identifiers -f /next/upgrade/roles.sql
# The app chooses the names, so they are neither paths nor arguments, which could be connection strings.
ids=`sql -c 'select oid from pg_database where datallowconn and datconnlimit <> -2'`
closed=`sql -c "select min(datname::text) from pg_database where not datallowconn and datname <> 'template0'"`
[ -z "$closed" ] || { echo "the database $closed allows no connections; allow them, or drop it"; exit 1; }
for id in $ids; do
  dump=/next/upgrade/$id
  sql -c "select datname from pg_database where oid = $id" >"$dump.name"
  PGDATABASE=`cat "$dump.name"`
  export PGDATABASE
  sql -d postgresql:// <<'END'
# include: check-views.sql
END
  renumber_extensions postgresql://
  pg_dump -U "$ADMIN_USER" -Fc -Z 1 --create --quote-all-identifiers -f "$dump.dump"
  sql -d postgresql:// >"$dump.counts" <<'END'
# include: vacuum-views.sql
# include: count-rows.sql
END
  # No dump has the owners of extensions.
  sql -d postgresql:// >"$dump.owners" -c "select format('update pg_extension set extowner = %L::regrole
    where extname = %L;', extowner::regrole, extname) from pg_extension where extowner <> 10"
done
for file in postgresql.auto.conf pg_hba.conf; do cat "pgdata/$file" >"/next/upgrade/$file"; done
stop_server
