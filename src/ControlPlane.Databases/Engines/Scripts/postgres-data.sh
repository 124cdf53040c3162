#!/bin/sh -e
# Precedes the start script of a single instance and that of a member. prepare_data makes pgdata/ fit to be a primary.
found=`postgres -V` || found='no postgres'
case $found in *") $MAJOR_VERSION"[!0-9]*) ;; *) wrong_image; esac
# Also without a server, or its checkpoints would recycle segments that are not archived yet.
archiving=${CONTROLPLANE_WAL_ARCHIVE:+--archive_mode=on}
# Runs each line of standard input. The app's own defaults for a database must not keep the server from starting.
offline() {
  postgres --single -c exit_on_error=on -c log_min_error_statement=panic -c log_checkpoints=off \
    -c default_transaction_read_only=off -c statement_timeout=0 -c search_path=pg_catalog \
    ${archiving:+"$archiving"} "$@"
}
# Gives the role $1 the password $2. Many settings and libraries record statements, so this session loads no library,
# and its log is not shown. It must follow another session, because crash recovery can need the libraries.
set_password() {
  log=`printf '%s\n' "alter role $1 password '$2'" | offline -c shared_preload_libraries= \
    -c session_preload_libraries= -c local_preload_libraries= -c log_destination=stderr -c log_line_prefix= \
    -c lc_messages=C postgres 2>&1` && return
  printf '%s\n' "$log" | grep -E '^(FATAL|PANIC): ' | grep -vF -e "$2" || true
  echo "cannot set the password of $1"
  exit 1
}
# The settings are outside the volume, so no backup has them. ALTER SYSTEM and Patroni's parameters override them.
include_parameters() {
  line="include_if_exists '/tmp/parameters.conf'"
  if [ -e pgdata/postgresql.conf ] && ! grep -qF "$line" pgdata/postgresql.conf; then
    printf '\n%s\n' "$line" >>pgdata/postgresql.conf
  fi
}
create_data() {
  if [ ! -e pgdata ]; then
    rm -rf new
    # Both sort by code point without the C library, whose C.UTF-8 differs between images.
    order=--lc-collate=C
    if [ "$MAJOR_VERSION" -ge 17 ]; then order=--locale-provider=builtin; fi
    initdb -D new -U "$ADMIN_USER" -E UTF8 --locale=C.UTF-8 $order -k --auth-local=trust --auth-host=scram-sha-256
    echo 'host all all all scram-sha-256' >>new/pg_hba.conf
    printf '%s\n' 'create role app login createdb' 'create database app owner app' | offline -D new postgres >/dev/null
    mv new pgdata
    sync .
  fi
}

# The slots of former standbys would keep WAL until the volume is full.
forget_members() {
  if [ -e history-id ]; then rm -rf pgdata/pg_replslot/*_postgres_*0 pgdata/standby.signal patroni history-id; fi
  rm -f pgdata/patroni.dynamic.json
}

# At each start, because a restored volume may be from another environment or an older release.
set_up_roles() {
  # Release 0.4 made app the bootstrap superuser, which has the OID 10 and must stay one.
  existing=`printf '%s\n' \
    "do 'begin if to_regrole(''$ADMIN_USER'') is null then create role $ADMIN_USER superuser login; end if; end'" \
    "do 'begin if ''app''::regrole::oid <> 10 then alter role app ${APP_ROLE:-superuser}; end if; end'" \
    'select datname from pg_database' | offline postgres`
  set_password app "$PGPASSWORD"
  for name in app $EXTRA_DATABASES; do
    case $existing in *"\"$name\""*) continue; esac
    echo "create database $name owner app" | offline postgres >/dev/null
    # For postgres-is-restored.sh.
    touch "/tmp/created-$name"
  done
}

# Not in single-user mode, for which no extension's script is written. The app can close its database to the superuser,
# so only a missing extension stops the start.
set_up_extensions() {
  [ -n "$EXTENSIONS" ] || return 0
  start_privately -c autovacuum=off ${archiving:+"$archiving"}
  failed=''
  for name in app $EXTRA_DATABASES; do create_extensions "$name" "$EXTENSIONS" || failed="$failed $name"; done
  stop_server
  for name in $failed; do
    existing=`echo 'select extname from pg_extension' | offline "$name"`
    for one in $EXTENSIONS; do
      case $existing in *"\"$one\""*) ;; *) echo "cannot create the extension $one in $name"; exit 1; esac
    done
    echo "warning: app may lack access to the extensions in $name; correct the error above, and restart"
  done
}

# If the rebuild fails, the second run stops the start, unless it is unknown whether the order has changed.
rebuild_stale_indexes() {
  # shellcheck disable=SC2154 # postgres-collations.sh sets it.
  databases=`printf '%s\n' "$list_databases" | offline postgres`
  for name in `echo "$databases" | sed -n 's/.*datname = "\([^"]*\)".*/\1/p'`; do
    if collations_sql | offline -j -c controlplane.reindex=on "$name" >/dev/null; then continue; fi
    collations_sql | offline -j -c controlplane.reindex=off "$name" >/dev/null
    echo "warning: the indexes of $name may have another image's sort order; correct the error above, and run REINDEX"
  done
}
prepare_data() {
  create_data; include_parameters; forget_members; recover
  set_up_roles; set_up_extensions; rebuild_stale_indexes
}

# Without FORCE, a database that is in use stays.
tidy() {
  is_older last-import 60 || return
  printf '%s\n' "select 'drop database ' || datname from pg_database
    where datname ~ '^app_(import|replaced)_[0-9a-f]+\\Z'
    or substring(datname from '^previous_app_([0-9]{10})\\Z')::bigint
      < extract(epoch from now()) - 60 * $RETENTION_MINUTES \\gexec" | sql
  is_older last-import "$RETENTION_MINUTES" && sql -c 'drop database if exists previous_app'
}

if [ -e pgdata ]; then chmod 700 pgdata; fi
# A container that restarts after a reload has the variables from before it.
[ -e /tmp/parameters.reloaded ] || printf '%s\n' "$DERIVED_PARAMETERS" "$PARAMETERS" >/tmp/parameters.conf
# An exit has the change reverted. Patroni would keep restarting the server, and ALTER SYSTEM can hide a bad value.
if [ -n "$PARAMETERS" ]; then postgres -C port -D /tmp -c config_file=/tmp/parameters.conf >/dev/null; fi
include_parameters
rm -f pgdata/postmaster.pid /tmp/.s.PGSQL.*
if [ -n "$TLS_PEM" ]; then (umask 077; echo "$TLS_PEM" >/tmp/tls.pem); fi
[ -n "$archiving" ] || discard outbox
