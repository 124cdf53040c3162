#!/bin/sh -e
# Hands the primary's role to the pod $1. A standby that has just started needs a few seconds to become synchronous.
for _ in 1 2 3 4 5 6 7 8 9 10; do
  is_primary || exit 0
  if response=`call_patroni POST /switchover "{\"leader\": \"$POD_NAME\", \"candidate\": \"$1\"}"`; then exit 0; fi
  sleep 2
done
echo "$response" >&2
exit 1
