#!/bin/sh -e
# For the import with the ID $1, lists the entries of the archive on standard input that app loads. DumpPlan has the
# others.
rm -f /tmp/import-*.list
pg_restore --list -f "/tmp/import-$1.list"
sed -Ei '/^[0-9; ]+(SCHEMA -|EXTENSION -|PUBLICATION -|EVENT TRIGGER -|COMMENT - EVENT TRIGGER) /d' \
  "/tmp/import-$1.list"
