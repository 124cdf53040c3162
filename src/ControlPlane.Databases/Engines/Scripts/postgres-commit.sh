#!/bin/sh -e
# In one transaction, renames app to previous_app, and the database with the ID $1 to app. If $2 is "undo", the former
# previous_app becomes app.
next=app_import_$1
[ "$2" != undo ] || next=app_replaced_$1
retire=`sql -c "select 'alter database previous_app rename to app_replaced_$1;' from pg_database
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
sql -c "drop database if exists app_replaced_$1"
