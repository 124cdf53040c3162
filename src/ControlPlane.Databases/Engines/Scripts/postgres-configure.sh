#!/bin/sh -e
# On a primary, creates the further databases $1 and the extensions $2, as a single instance does when it starts.
for name in app $1; do
  [ -n "`sql -c "select 1 from pg_database where datname = '$name'"`" ] || sql -c "create database $name owner app"
  [ -z "$2" ] || create_extensions "$name" "$2"
done
