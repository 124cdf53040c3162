#!/bin/sh -e
# Deletes what a failed import with the ID $1 has loaded.
sql -c "drop database if exists app_import_$1 with (force)"
