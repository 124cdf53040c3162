#!/bin/sh -e
# Deletes what a failed import with the ID $1 has stored.
rm -f "import-$1"
