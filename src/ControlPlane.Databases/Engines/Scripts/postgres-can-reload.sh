#!/bin/sh -e
# Succeeds if the lines $1 are valid parameters, and the server can reload each of those that $2 names.
printf '%s\n' "$1" >/tmp/parameters.new
postgres -C port -D /tmp -c config_file=/tmp/parameters.new >/dev/null
for name in $2; do
  context=`sql -c "select context from pg_settings where lower(name) = '$name'"`
  case $context in '' | internal | postmaster) exit 1; esac
done
