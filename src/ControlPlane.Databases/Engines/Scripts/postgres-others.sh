#!/bin/sh -e
# Prints the OID of each database that an export has besides app, and a name for its file.
sql -c "select oid || ' ' || case when datname ~ '^[a-z][a-z0-9_]*\Z' then datname::text else oid::text end
  from pg_database where not datistemplate and datconnlimit <> -2
  and datname !~ '^(postgres|app|previous_app(_[0-9]+)?|app_(import|replaced)_.*)\Z' order by datname"
