#!/bin/sh -e
# Deletes the data from before all imports.
for old in `sql -c "select datname from pg_database where datname ~ '^previous_app(_[0-9]{10})?\Z'"`; do
  sql -c "drop database $old with (force)"
done
