#!/bin/sh -e
# The arguments are the user's.
exec redis-cli "$@"
