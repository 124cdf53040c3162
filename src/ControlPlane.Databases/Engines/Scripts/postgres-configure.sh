#!/bin/sh -e
# On a primary, creates the further databases $1 and the extensions $2, as a single instance does when it starts.
for name in app $1; do
  [ -n "`sql -c "select 1 from pg_database where datname = '$name'"`" ] || sql -c "create database $name owner app"
  for one in $2; do
    [ -z "`sql -d "$name" -c "select 1 from pg_extension where extname = '$one'"`" ] || continue
    trigger=`sql -d "$name" -c "select min(evtname::text) from pg_event_trigger where evtenabled in ('A', 'R')"`
    if [ -n "$trigger" ] && [ "$MAJOR_VERSION" -lt 17 ]; then
      echo "the event trigger $trigger would run as a superuser; disable it while $one is created" >&2; exit 1
    fi
    create_extension "$one" | sql -d "$name"
  done
done
