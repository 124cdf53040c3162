#!/bin/sh -e
# Precedes the scripts that run a server without the network. The clients that follow connect to it.
# Its log is shown only if it does not start, and its statistics are not saved: a dump's statements can have passwords.
# It has another port, so that no probe finds it, and no background workers, which would run jobs and change rows.
start_privately() {
  export PGPORT=5433
  postgres -h '' -k /tmp -p "$PGPORT" -c max_worker_processes=0 -c logging_collector=off -c log_destination=stderr \
    -c pg_stat_statements.save=off -c pgaudit.log=none "$@" >/tmp/private.log 2>&1 &
  server=$!
  until PGOPTIONS='' pg_isready -q -U "$ADMIN_USER" -d postgres; do
    kill -0 "$server" 2>/dev/null || { cat /tmp/private.log; exit 1; }
    sleep 0.2 2>/dev/null || sleep 1
  done
}
stop_server() { kill -INT "$server"; wait "$server"; rm /tmp/private.log; unset PGPORT; }
