#!/bin/sh -e
# As app, loads the dump on standard input, of the format $2, into the database with the ID $1.
export PGDATABASE="app_import_$1"
if [ "$2" = sql ]; then
  as_app psql -Xq -v ON_ERROR_STOP=1 -o /dev/null
else
  # Without row security, its owner could not fill a materialized view from a table that forces it.
  as_app pg_restore -d "$PGDATABASE" --use-list "/tmp/import-$1.list" --exit-on-error --no-owner --no-acl \
    --no-tablespaces --enable-row-security
fi
touch last-import
if [ "`sql -d "$PGDATABASE" -c 'select count(*) from pg_stat_user_tables'`" = 0 ]; then
  echo 'the dump has no table' >&2; exit 1
fi
sql -d "$PGDATABASE" <<'END'
# include: check-views.sql
END
# Without a table's name, it would log a warning for each shared catalog.
printf '%s\n' "select 'analyze ' || relid::regclass from pg_catalog.pg_stat_user_tables \gexec" |
  as_app psql -Xq -v ON_ERROR_STOP=1
check_collations_of "$PGDATABASE"
touch last-import
