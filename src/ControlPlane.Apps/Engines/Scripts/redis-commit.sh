#!/bin/sh -e
# The next start loads imported.rdb in place of the data.
# shellcheck disable=SC2086 # $1 is a hexadecimal ID, which needs no quotes.
sync; mv import-$1 imported.rdb
