#!/bin/sh -e
# The next start switches to the import with the ID $1, or to the previous data if $2 is "undo".
if [ -e imported.rdb ] || [ -e incoming ]; then echo 'another import is about to restart Redis' >&2; exit 1; fi
if [ "$2" = undo ]; then
  [ -e previous ] || { echo 'no data from before an import is kept' >&2; exit 1; }
  mv previous incoming
else
  sync "import-$1"
  mv "import-$1" imported.rdb
fi
