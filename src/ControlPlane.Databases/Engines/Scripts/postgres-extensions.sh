#!/bin/sh -e
# Precedes the scripts that create extensions or dump them. All functions need a running primary.
# Some scripts, such as that of postgis_tiger_geocoder, look for other extensions on the session's initial path. So the
# command must set its own path first, unless the app has not defined anything yet. PostGIS rejects pgaudit.
for_extensions() (
  PGOPTIONS="$PGOPTIONS -c search_path=\"\$user\",public -c pgaudit.log=none"
  "$@"
)
# Runs standard input in the database $1, with further arguments of psql. A primary without a standby must not wait.
extension_sql() {
  for_extensions sql -c 'set search_path = pg_catalog' -c 'set synchronous_commit = local' \
    -c "set default_transaction_isolation = 'read committed'" -v SHOW_CONTEXT=never -d "$@" -f -
}
# The argument of each function is a database.
renumber_extensions() {
  extension_sql "$1" <<'END'
# include: renumber-extensions.sql
END
}
# $2 has the extensions, or is *.
grant_extensions() {
  extension_sql "$1" -c "set controlplane.extensions = '$2'" <<'END'
# include: grant-extensions.sql
END
}
# $2 has the extensions. Returns at the first error also where the caller tests the result.
create_extensions() {
  renumber_extensions "$1" || return
  for one in $2; do
    # It can exist in only one database of a server.
    if [ "$one" = pg_cron ] && [ "$1" != app ]; then continue; fi
    extension_sql "$1" -c "set controlplane.extension = '$one'" <<'END' || return
# include: create-extension.sql
END
  done
  grant_extensions "$1" "$2"
}
