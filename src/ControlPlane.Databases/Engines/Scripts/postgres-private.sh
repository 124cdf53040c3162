#!/bin/sh -e
# Precedes the scripts that run a server without the network.
start_privately() {
  postgres -h '' -k /tmp "$@" &
  server=$!
  until PGOPTIONS='' pg_isready -q -U "$ADMIN_USER" -d postgres; do kill -0 "$server"; sleep 1; done
}
stop_server() { kill -INT "$server"; wait "$server"; }
