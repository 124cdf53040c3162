#!/bin/sh -e
# Prints the SQL of the archive on standard input, with the database's settings and without its rows.
exec pg_restore --create --schema-only -f -
