#!/bin/sh -e
# Succeeds on a primary and on a standby that streams. Patroni's own probe also counts one that has lost its primary.
[ -e /tmp/may-serve ] || exit 1
query="select not pg_is_in_recovery() or exists (select from pg_stat_wal_receiver where status = 'streaming')"
[ "`sql -c "$query"`" = t ]
