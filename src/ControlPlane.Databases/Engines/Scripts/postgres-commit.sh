#!/bin/sh -e
# In one transaction, renames app to previous_app, and the database with the ID $1 to app. If $2 is "undo", the former
# previous_app becomes app. Otherwise it becomes previous_app_TIME, with the time in seconds since 1970.
next=app_import_$1
earlier=previous_app_`sql -c 'select extract(epoch from now())::bigint'`
if [ "$2" = undo ]; then next=app_replaced_$1 earlier=app_replaced_$1; fi
retire=`sql -c "select 'alter database previous_app rename to $earlier;' from pg_database
  where datname = 'previous_app'"`
if [ "$2" = undo ] && [ -z "$retire" ]; then echo 'no data from before an import is kept' >&2; exit 1; fi
oids=`sql -c "select string_agg(oid::text, ',') from pg_database where datname in ('app', 'previous_app')"`
touch last-import
# A rename blocks new connections, and waits five seconds for the others to end.
sql -c "$retire alter database app rename to previous_app; alter database $next rename to app" &
while kill -0 $! 2>/dev/null; do
  sql -o /dev/null -c "select pg_terminate_backend(pid) from pg_stat_activity where datid in ($oids)"
done
wait $!
if [ "$2" != undo ] && [ -n "$retire" ]; then
  echo "The database $earlier has the data from before an earlier import" >&2
fi
