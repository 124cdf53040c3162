#!/bin/sh -e
# Writes a dump in the custom format to standard output, of app or else of the database with the OID $2.
# The app chooses the names, so they are no arguments, which could be connection strings.
if [ -n "$2" ]; then PGDATABASE=`sql -c "select datname from pg_database where oid = $2"`; fi
[ -n "$PGDATABASE" ] || { echo 'a database was dropped during the export' >&2; exit 1; }
export PGDATABASE
sql -d postgresql:// <<'END'
# include: check-views.sql
END
renumber_extensions postgresql://
exec pg_dump -U "${ADMIN_USER:-app}" -Fc
