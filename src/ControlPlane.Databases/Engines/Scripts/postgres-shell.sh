#!/bin/sh -e
# The arguments are the user's.
# Only for a person: a script's statements must not run as a superuser, or in another database.
if [ $# = 0 ] && [ -t 0 ] && as_app psql -Xc '' 2>&1 | grep -q 'connection slots'; then
  echo 'warning: the app holds every connection, so this shell is of the superuser, in the database postgres' >&2
  exec psql -U "$ADMIN_USER" -d postgres
fi
unset PGOPTIONS
exec psql "$@"
