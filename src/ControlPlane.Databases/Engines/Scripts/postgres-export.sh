#!/bin/sh -e
# Writes a dump in the custom format to standard output.
sql >&2 -c "select format('warning: the dump has only the database app, not %I', datname) from pg_database
  where not datistemplate and datname !~ '^(postgres|app|previous_app|app_(import|replaced)_.*)\Z'"
renumber_extensions app ||
  echo 'warning: the dump may lack extensions and their rows; correct the error above, and export again' >&2
exec pg_dump -U "${ADMIN_USER:-app}" -Fc
