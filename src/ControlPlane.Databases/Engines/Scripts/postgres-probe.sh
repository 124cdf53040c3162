#!/bin/sh -e
# Succeeds once the server accepts connections.
unset PGOPTIONS
exec pg_isready -q
