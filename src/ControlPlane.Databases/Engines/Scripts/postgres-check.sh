#!/bin/sh -e
# Starts a server with new settings on an empty volume. Only the exit code 1 rejects them.
if [ -n "$HISTORY_ID" ] && ! has_patroni 2>/dev/null; then echo 'No module named patroni'; exit 1; fi
initdb -D pgdata -U "$ADMIN_USER" -E UTF8 --locale=C --no-sync --auth=trust >/dev/null 2>&1 || exit 2
include_parameters
start_privately -c autovacuum=off -c fsync=off
available=`sql -c "select ' ' || name || ' ' from pg_available_extensions"` || exit 2
for one in $EXTENSIONS; do
  case $available in *" $one "*) ;; *) echo "the image lacks the extension $one"; exit 1; esac
done
