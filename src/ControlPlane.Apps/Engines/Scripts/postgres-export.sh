#!/bin/sh -e
# Writes a dump in the custom format to standard output.
exec pg_dump -Fc
