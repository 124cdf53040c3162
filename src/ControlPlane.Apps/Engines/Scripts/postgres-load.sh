#!/bin/sh -e
# Loads the dump on standard input, of the format $2, into the database with the ID $1.
if [ "$2" = sql ]; then
  sql -U controlplane_import -d "app_import_$1" -o /dev/null
else
  pg_restore -U controlplane_import -d "app_import_$1" --exit-on-error --no-owner --no-acl --no-tablespaces
fi
touch last-import
if [ "`sql -d "app_import_$1" -c 'select count(*) from pg_stat_user_tables'`" = 0 ]; then
  echo 'the dump has no table' >&2; exit 1
fi
# Only a superuser can be given an event trigger or a foreign-data wrapper. No other session sees this transaction.
role=`sql -c "select case when rolsuper then 'superuser' else 'nosuperuser' end from pg_roles where rolname = 'app'"`
sql -d "app_import_$1" -c "alter role app superuser; reassign owned by controlplane_import to app; alter role app $role"
sql -d "app_import_$1" -c analyze
touch last-import
