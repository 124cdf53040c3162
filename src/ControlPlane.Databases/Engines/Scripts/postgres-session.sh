#!/bin/sh -e
# Precedes every script of PostgreSQL. The owner of a database chooses its defaults, and these options override them:
# a superuser's session must resolve no name to the app's code, and fire none of its triggers (ADR 201).
PGOPTIONS='-c search_path=pg_catalog -c role=none -c session_replication_role=replica -c local_preload_libraries='
PGOPTIONS="$PGOPTIONS -c default_transaction_read_only=off -c statement_timeout=0 -c client_min_messages=warning"
PGOPTIONS="$PGOPTIONS -c standard_conforming_strings=on -c lock_timeout=0 -c exit_on_error=off"
if [ "${MAJOR_VERSION:-0}" -ge 17 ]; then PGOPTIONS="$PGOPTIONS -c event_triggers=off -c transaction_timeout=0"; fi
export PGOPTIONS
# Runs a client program that logs in as app. SET ROLE would not do, because the app's code could reset it.
as_app() { PGOPTIONS='-c statement_timeout=0 -c default_transaction_read_only=off' PGUSER=app "$@"; }
