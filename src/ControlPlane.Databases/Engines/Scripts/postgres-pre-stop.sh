#!/bin/sh -e
# On SIGTERM, the server would wait for its clients to disconnect.
# A pod that waits for the lock has no socket.
[ -S /tmp/.s.PGSQL.5432 ] || exit 0
read -r pid <pgdata/postmaster.pid; kill -INT "$pid"
