#!/bin/sh -e
# Succeeds once the server accepts connections.
exec pg_isready -q
