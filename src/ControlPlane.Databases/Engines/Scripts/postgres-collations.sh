#!/bin/sh -e
# Precedes the scripts that check or record how the image sorts text.
collations_sql() {
  cat <<'END'
# include: collations.sql
END
}
# The app chooses these names, and they become arguments.
list_databases="select datname from pg_database where datallowconn and datconnlimit <> -2 \
  and datname ~ '^[A-Za-z0-9_][A-Za-z0-9_.-]*\\Z' and datname !~ '^(postgres|template1|app_(import|replaced)_.*)\\Z'"
# A standby has no serializable transactions, which the app may have made the default.
check_collations_of() {
  collations_sql | sql -d "$1" -c "set default_transaction_isolation = 'read committed'" \
    -c 'set controlplane.reindex = off' -f -
}
check_collations() {
  databases=`sql -c "$list_databases"` || return
  for database in $databases; do check_collations_of "$database" || return; done
}
