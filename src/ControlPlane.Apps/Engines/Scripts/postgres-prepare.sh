#!/bin/sh -e
# Creates an empty database with the ID $1, and runs the SQL on standard input in it. The dump has the locale $2,
# and creates the extensions $3.
touch last-import
for old in `sql -c "select datname from pg_database where datname ~ '^app_(import|replaced)_[0-9a-f]+\Z'"`; do
  sql -c "drop database $old"
done
size=`sql -c "select pg_database_size('app') / 1024"`
has_previous=`sql -c "select 1 from pg_database where datname = 'previous_app'"`
if [ -n "$has_previous" ] && [ "`free_kib`" -lt $((size * 2)) ]; then
  echo 'warning: the volume has no room for a third copy, so the data from before the last import is deleted now' >&2
  sql -c 'drop database previous_app with (force)'
fi
if [ "`free_kib`" -lt $((size * 3)) ]; then
  echo 'warning: backups may not fit while the replaced data is kept; raise databases.postgres.size, or afterward' \
    'run: controlplane app db undo postgres import --discard' >&2
fi
create="create database app_import_$1 owner app template template0"
if [ -z "$2" ] || ! echo "$create locale :'locale'" | sql -v locale="$2" 2>/dev/null; then
  [ -z "$2" ] || echo "warning: dropped the locale $2, which the image lacks; text now sorts by code point" >&2
  sql -c "$create"
fi
sql -c "do 'begin create role controlplane_import superuser login; exception when duplicate_object then end'"
sql -d "app_import_$1" -c 'alter schema public owner to app'
sql -d "app_import_$1" -U controlplane_import
for one in $EXTENSIONS; do
  case " $3 " in *" $one "*) continue; esac
  sql -d "app_import_$1" -c "create extension if not exists \"$one\" cascade"
done
