#!/bin/sh -e
# Loads what postgres-upgrade-export.sh has written. Each database keeps its locale, whose default provider is libc.
initdb -D pgdata -U "$ADMIN_USER" -E UTF8 --locale=C.UTF-8 --lc-collate=C -k --auth=trust
mv postgresql.auto.conf pg_hba.conf pgdata
include_parameters
start_privately
own="^CREATE ROLE \"$ADMIN_USER\";"
# The last statement shows that the whole file was read.
{ sed "1,/$own/{/$own/d;}" upgrade.sql && printf '%s\n' '\! touch /tmp/loaded'; } | sql -o /dev/null
[ -e /tmp/loaded ]
check_collations
# shellcheck disable=SC2154 # postgres-collations.sh sets it.
for name in `sql -c "$list_databases"`; do sql -d "$name" -c analyze; done
stop_server
rm upgrade.sql
sync .
