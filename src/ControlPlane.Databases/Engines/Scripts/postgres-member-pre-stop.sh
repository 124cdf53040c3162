#!/bin/sh -e
# Hands the primary's role to a standby, if there is one.
if is_primary; then call_patroni POST /switchover "{\"leader\": \"$POD_NAME\"}" || true; fi
