#!/bin/sh -e
# Closes the connections from the network, except those of other members. Fails if clients keep reconnecting.
[ -d outbox ] || exit 0
for _ in 1 2 3 4 5 6 7 8 9 10; do
  # The nodes take a moment to remove the deleted Service.
  sleep 1
  closed=`sql -c "select count(pg_terminate_backend(pid)) from pg_stat_activity
    where backend_type = 'client backend' and client_addr is not null and usename <> 'controlplane_member'"`
  [ "$closed" != 0 ] || exit 0
done
exit 1
