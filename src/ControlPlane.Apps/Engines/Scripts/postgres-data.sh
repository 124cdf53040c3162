#!/bin/sh -e
# Precedes the start script of a single instance and that of a member. prepare_data makes pgdata/ fit to be a primary.
found=`postgres -V` || found='no postgres'
case $found in *") $MAJOR_VERSION"[!0-9]*) ;; *) wrong_image; esac
# Also without a server, or its checkpoints would recycle segments that are not archived yet.
archiving=${CONTROLPLANE_WAL_ARCHIVE:+--archive_mode=on}
# Runs each line of standard input. The app's own defaults for a database must not keep the server from starting.
offline() {
  postgres --single -c exit_on_error=on -c log_min_error_statement=panic -c log_checkpoints=off \
    -c default_transaction_read_only=off -c statement_timeout=0 ${archiving:+"$archiving"} "$@"
}
create_data() {
  if [ ! -e pgdata ]; then
    rm -rf new
    initdb -D new -U "$ADMIN_USER" -E UTF8 --locale=C.UTF-8 -k --auth-local=trust --auth-host=scram-sha-256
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

# A restore to a time leaves segments in recovery/. They are replayed on another port, so that no client connects.
replay() {
  postgres -h '' -k /tmp -p 5433 -c hot_standby=off -c lc_messages=C -c logging_collector=off \
    -c recovery_target_action=promote -c recovery_target_timeline=current -c recovery_target_time="$1" \
    -c restore_command='test -e ../recovery/%f.gz && gzip -d <../recovery/%f.gz >%p && touch ../recovery/%f.gz.read' \
    2>/tmp/recovery.log &
  while kill -0 $! 2>/dev/null && ! pg_isready -q -p 5433; do sleep 1; done
  kill -INT $! 2>/dev/null || true
  wait $! || true
  tail -n 12 /tmp/recovery.log
}
require_all_read() {
  for file in recovery/*.gz; do
    if [ -e "$file" ] && [ ! -e "$file.read" ]; then echo "recovery ended before $file; undo the restore"; exit 1; fi
  done
}
recover() {
  if [ -e recovery ]; then
    if [ -e pgdata/backup_label ]; then touch pgdata/recovery.signal; fi
    target=`cat recovery/target`
    if [ -e pgdata/recovery.signal ]; then replay "$target"; fi
    # No transaction committed after the target, so the end of the log has the state of that time.
    if [ -e pgdata/recovery.signal ] && grep -q 'ended before configured recovery target' /tmp/recovery.log; then
      require_all_read
      replay ''
    fi
    if [ -e pgdata/recovery.signal ]; then echo 'recovery failed; undo the restore'; exit 1; fi
    [ -n "$target" ] || require_all_read
  fi
  discard recovery
}

# At each start, because a restored volume may be from another environment or an older release.
set_up_roles() {
  # Release 0.4 made app the bootstrap superuser, which has the OID 10 and must stay one.
  existing=`printf '%s\n' "alter role app password '$PGPASSWORD'" \
    "do 'begin if to_regrole(''$ADMIN_USER'') is null then create role $ADMIN_USER superuser login; end if; end'" \
    "do 'begin if ''app''::regrole::oid <> 10 then alter role app ${APP_ROLE:-superuser}; end if; end'" \
    'select datname from pg_database' | offline postgres`
  for name in app $EXTRA_DATABASES; do
    case $existing in *"\"$name\""*) ;; *) echo "create database $name owner app" | offline postgres >/dev/null; esac
    [ -n "$EXTENSIONS" ] || continue
    for one in $EXTENSIONS; do echo "create extension if not exists \"$one\" cascade"; done | offline "$name" >/dev/null
  done
}
prepare_data() { create_data; forget_members; recover; set_up_roles; }

# Without FORCE, a database that is in use stays.
tidy() {
  is_older last-import 60 || return
  printf '%s\n' "select 'drop database ' || datname from pg_database
    where datname ~ '^app_(import|replaced)_[0-9a-f]+\\Z' \\gexec" | sql
  is_older last-import "$RETENTION_MINUTES" && sql -c 'drop database if exists previous_app'
}

if [ -e pgdata ]; then chmod 700 pgdata; fi
rm -f pgdata/postmaster.pid /tmp/.s.PGSQL.*
if [ -n "$TLS_PEM" ]; then (umask 077; echo "$TLS_PEM" >/tmp/tls.pem); fi
[ -n "$archiving" ] || discard outbox
