#!/bin/sh -e
# Restarts this member's server in place, if it runs with other parameters than Patroni's ConfigMap has.
call_patroni GET /patroni '' | grep -q '"pending_restart": true' || exit 0
# A standby must first have replayed the primary's new values.
until is_primary || is_streaming; do sleep 1; done
sleep 2
call_patroni POST /restart '{}' >&2
