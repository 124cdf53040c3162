#!/bin/sh -e
# Gives the running server the lines $1 instead of $PARAMETERS, for the rest of this pod's life.
printf '%s\n' "$DERIVED_PARAMETERS" "$1" >/tmp/parameters.new
touch /tmp/parameters.reloaded
mv /tmp/parameters.new /tmp/parameters.conf
# A signal needs no free connection.
read -r postmaster <pgdata/postmaster.pid
kill -HUP "$postmaster"
