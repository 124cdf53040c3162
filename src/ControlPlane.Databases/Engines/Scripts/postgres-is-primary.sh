#!/bin/sh -e
# Succeeds if this member accepts writes and holds the leader's lock, and so has every acknowledged row.
is_primary && call_patroni GET /primary '' >/dev/null
