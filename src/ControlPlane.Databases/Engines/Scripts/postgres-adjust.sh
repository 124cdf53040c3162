#!/bin/sh -e
# Runs the grants and settings on standard input in the database with the ID $1, and reports those that fail.
sql -c "alter role app in database app_import_$1 reset log_min_messages" \
  -c "alter role app in database app_import_$1 reset pg_stat_statements.track" </dev/null
sql -d "app_import_$1" -v ON_ERROR_STOP=0 -v VERBOSITY=terse --echo-errors 2>&1 |
  sed 's/^STATEMENT: */warning: dropped: /; s/^ERROR: */warning: /' >&2
# This also shows that the settings permit a connection.
sql -d "app_import_$1" >&2 -c "select 'warning: app is a superuser, so row security does not apply to it'
  from pg_roles where rolname = 'app' and rolsuper and exists (select from pg_class where relforcerowsecurity)"
