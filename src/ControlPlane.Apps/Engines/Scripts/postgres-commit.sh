#!/bin/sh -e
# Replaces the database app with the one that was loaded under the ID $1.
export PGDATABASE=postgres
trap "psql -Xqc 'alter database app allow_connections true'" EXIT
psql -Xqc 'alter database app allow_connections false'
psql -Xq -o /dev/null -c "select pg_terminate_backend(pid) from pg_stat_activity where datname = 'app';
  alter database app rename to app_replaced_$1; alter database app_import_$1 rename to app"
psql -Xqc "drop database app_replaced_$1"
