#!/bin/sh -e
# Prints the KiB in use, the number of connections, and then any warnings, each on a line. Among the
# warnings, "archived-until=" has the Unix time at which the archive ends, "standbys=" how many stream, and
# "version=" the server's.
export PGCONNECT_TIMEOUT=5
exec 2>/dev/null
used_kib .
sql -c "select count(*) - 1 from pg_stat_activity where backend_type = 'client backend'
  and application_name not like 'Patroni%'"
sql -c "select 'version=' || split_part(current_setting('server_version'), ' ', 1)"
if [ -n "$HISTORY_ID" ]; then
  sql -c "select 'standbys=' || count(*) from pg_stat_replication
    where state = 'streaming' and starts_with(application_name, '$SCOPE-')"
fi
if [ -s outbox/archived-until ]; then echo "archived-until=`cat outbox/archived-until`"; fi
if [ -e outbox/dropped ]; then
  echo 'WAL was dropped, so later commits cannot be recovered until the next backup; see: controlplane get events'
elif [ -n "`find outbox -name '*.gz' -mmin +5`" ]; then
  echo 'WAL has waited for the archive for over five minutes; see: controlplane get events'
fi
sql -d app -c "select 'app is a superuser, so row security does not apply to it; see docs/guides/databases.md'
  from pg_roles where rolname = 'app' and rolsuper and exists (select from pg_class where relforcerowsecurity)"
