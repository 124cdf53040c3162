#!/bin/sh -e
# Prints the KiB in use, the number of connections, and then any warnings, each on a line.
export PGCONNECT_TIMEOUT=5
exec 2>/dev/null
used_kib .
sql -c "select count(*) - 1 from pg_stat_activity where backend_type = 'client backend'
  and application_name not like 'Patroni%'"
sql -d app -c "select 'app is a superuser, so row security does not apply to it; see docs/guides/databases.md'
  from pg_roles where rolname = 'app' and rolsuper and exists (select from pg_class where relforcerowsecurity)"
