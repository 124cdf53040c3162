#!/bin/sh -e
# Loads what postgres-upgrade-export.sh has written. Each database keeps its locale, whose default provider is libc.
# Constraints, defaults and indexes run their owner's code, so that role logs in to load them (ADR 201).

# Creates the database $PGDATABASE of the dump $1, with its settings and grants.
create_database() {
  other=postgres
  if [ "$PGDATABASE" = postgres ]; then other=template1; fi
  pg_restore --create --list -f /tmp/all "$1"
  sed -En '/^[0-9]+; [0-9]+ [0-9]+ (DATABASE |(ACL|COMMENT|SECURITY LABEL) - DATABASE )/p' /tmp/all >/tmp/entries
  pg_restore -U "$ADMIN_USER" -d $other --create --clean --if-exists --exit-on-error --use-list /tmp/entries "$1"
}

# Sets $loader to the role that loads the entry $1, which is "ID; CATALOG OID TYPE SCHEMA NAME OWNER".
choose_loader() {
  loader=${1##* }
  # These run no code, and their owners may be unable to create them.
  case ${1#* * * } in
    ACL* | COMMENT* | EVENT* | PUBLICATION* | SECURITY* | SERVER* | SUBSCRIPTION* | USER*) loader=;;
  esac
  # Nobody logs in as a predefined role, and pg_database_owner stands for the owner of the database.
  case $loader in
    '') loader=$ADMIN_USER;;
    pg_*) loader=app;;
  esac
}

# Loads /tmp/entries of the dump $1 as the role $2.
load_entries() (
  if [ "$2" != "$ADMIN_USER" ]; then export PGOPTIONS='-c role=none -c default_transaction_read_only=off'; fi
  # Without row security, its owner could not fill a materialized view from a table that forces it.
  PGUSER=$2 pg_restore -d postgresql:// --exit-on-error --enable-row-security --use-list /tmp/entries "$1" </dev/null
)

# Keeps the order of the dump $1, with one session for consecutive entries of a role.
load_database() {
  pg_restore --list -f /tmp/all "$1"
  schema='^[0-9]*; [0-9]* [0-9]* SCHEMA '
  extension='^[0-9]*; [0-9]* [0-9]* EXTENSION '
  sed -n "/$schema/p; /$extension/p" /tmp/all >/tmp/entries
  for_extensions load_entries "$1" "$ADMIN_USER"
  sed "/^;/d; /$schema/d; /$extension/d" /tmp/all >/tmp/rest
  role=$ADMIN_USER
  : >/tmp/entries
  while IFS= read -r entry; do
    choose_loader "$entry"
    if [ "$loader" != "$role" ]; then
      load_entries "$1" "$role"
      role=$loader
      : >/tmp/entries
    fi
    printf '%s\n' "$entry" >>/tmp/entries
  done </tmp/rest
  load_entries "$1" "$role"
}

initdb -D pgdata -U "$ADMIN_USER" -E UTF8 --locale=C.UTF-8 --lc-collate=C -k --auth=trust
mv upgrade/postgresql.auto.conf pgdata
include_parameters
start_privately
own="^CREATE ROLE \"$ADMIN_USER\";"
sed "1,/$own/{/$own/d;}" upgrade/roles.sql >/tmp/roles.sql
sql -o /dev/null -f /tmp/roles.sql
groups=`sql -c 'select array(select oid from pg_authid where not rolcanlogin and oid >= 16384)'`
sql -c "update pg_authid set rolcanlogin = true where oid = any('$groups')"
for dump in upgrade/*.dump; do
  PGDATABASE=`cat "${dump%.dump}.name"`
  export PGDATABASE
  create_database "$dump"
  load_database "$dump"
  sql -d postgresql:// -f "${dump%.dump}.owners" -c analyze
  sql -d postgresql:// -f "${dump%.dump}.counts" -f - <<'END'
# include: vacuum-views.sql
# include: compare-rows.sql
END
done
sql -c "update pg_authid set rolcanlogin = false where oid = any('$groups')"
check_collations
stop_server
mv upgrade/pg_hba.conf pgdata
rm -r upgrade
sync .
