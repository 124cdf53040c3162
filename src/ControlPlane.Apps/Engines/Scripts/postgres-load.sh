#!/bin/sh -e
# Loads the dump on standard input, of the format $2, into a new database with the ID $1.
# shellcheck disable=SC2046,SC2086 # IDs, counts and the listed names have no spaces or wildcards.
export PGDATABASE=postgres
leftovers=`psql -XAtc "select datname from pg_database where datname ~ '^app_(import|replaced)_[0-9a-f]+$'"`
for old in $leftovers; do psql -Xqc "drop database $old"; done
psql -Xqc "create database app_import_$1 template template0"
if [ "$2" = sql ]; then
  psql -Xq -v ON_ERROR_STOP=1 -o /dev/null -d app_import_$1
else
  pg_restore --exit-on-error --no-owner --no-acl -d app_import_$1
fi
if [ `psql -XAtc 'select count(*) from pg_stat_user_tables' -d app_import_$1` = 0 ]; then
  echo 'the dump has no table' >&2; exit 1
fi
psql -Xqc analyze -d app_import_$1
