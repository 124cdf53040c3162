#!/bin/sh -e
# On a primary, creates the further databases $1 and the extensions $2, as a single instance does when it starts.
export PGOPTIONS='-c default_transaction_read_only=off -c statement_timeout=0 -c client_min_messages=warning'
for name in app $1; do
  [ -n "`sql -c "select 1 from pg_database where datname = '$name'"`" ] || sql -c "create database $name owner app"
  for one in $2; do sql -d "$name" -c "create extension if not exists \"$one\" cascade"; done
done
