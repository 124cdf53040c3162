#!/bin/sh -e
# Runs one of three members under Patroni. The file history-id keeps data of another history, such as a restored
# backup, from joining: it has the same system ID, so Patroni could promote it (ADR 220).
if [ -e /tmp/wrong-collation ]; then cat /tmp/wrong-collation; rm /tmp/wrong-collation; exit 1; fi
rm -f /tmp/may-promote /tmp/may-serve
# Long enough for its lock to expire, and for the others to elect a primary.
if [ -e /dev/shm/resigned ]; then cat /dev/shm/resigned; sleep 30; rm /dev/shm/resigned; fi
set_data_aside() {
  if [ -e pgdata ]; then mkdir -p replaced; touch pgdata; mv pgdata "replaced/`date -u +%Y%m%dT%H%M%SZ`"; fi
}
if [ -e /dev/shm/copy-again ]; then
  rm /dev/shm/copy-again
  echo "this member cannot catch up, so it copies the primary's data again; its own is kept in /data/replaced"
  set_data_aside
fi
seed() {
  prepare_data
  if echo "select rolsuper from pg_roles where rolname = 'app'" | offline postgres | grep -q '= "t"'; then
    echo 'in this data, app is a superuser, which replicas do not permit; undo the restore, and import a dump'; exit 1
  fi
  printf '%s\n' \
    "do 'begin if to_regrole(''controlplane_member'') is null then create role controlplane_member; end if; end'" \
    'alter role controlplane_member login replication' \
    'grant execute on function pg_ls_dir(text, boolean, boolean), pg_stat_file(text, boolean) to controlplane_member' \
    'grant execute on function pg_read_binary_file(text) to controlplane_member' \
    'grant execute on function pg_read_binary_file(text, bigint, bigint, boolean) to controlplane_member' |
    offline postgres >/dev/null
  set_password controlplane_member "$MEMBER_PASSWORD"
}
if [ "`cat history-id 2>/dev/null`" != "$HISTORY_ID" ]; then
  if [ "$POD_NAME" != "$SCOPE-0" ]; then
    set_data_aside
  elif [ "$SEED_ID" = "$HISTORY_ID" ]; then
    seed
  elif [ -e pgdata ]; then
    echo 'this volume has other data than the database. To finish a restore, run: controlplane app db restart postgres'
    echo 'To replace it with the current data, run: controlplane app db rebuild postgres a'
    exit 1
  fi
  discard outbox
  discard patroni
  echo "$HISTORY_ID" >history-id.new; sync history-id.new; mv history-id.new history-id; sync .
fi
# pg_basebackup writes these two first and last, so this is an interrupted copy.
if [ -e pgdata/backup_label ] && [ ! -e pgdata/global/pg_control ]; then discard pgdata; fi

cat >/tmp/member_api.py <<'END'
# include: member_api.py
END
cat >/tmp/monitor.py <<'END'
# include: monitor.py
END
cat >/tmp/promoted.py <<'END'
# include: promoted.py
END

# Patroni's files stay out of pgdata/, so that a single instance can run on it, and on its backups.
mkdir -p patroni
touch patroni/pg_ident.conf
tls=off archive=off
if [ -n "$TLS_PEM" ]; then tls=on; fi
if [ -n "$CONTROLPLANE_WAL_ARCHIVE" ]; then archive=on; fi
cat >/tmp/patroni.yaml <<END
scope: "$SCOPE"
name: "$POD_NAME"
log: {level: WARNING}
watchdog: {mode: "off"}
restapi:
  listen: 0.0.0.0:8008
  connect_address: $POD_IP:8008
  authentication: {username: patroni, password: "$API_PASSWORD"}
kubernetes:
  namespace: "$POD_NAMESPACE"
  labels: {controlplane.dev/database: postgres}
  scope_label: controlplane.dev/database-scope
  role_label: controlplane.dev/database-role
postgresql:
  listen: 0.0.0.0:5432
  connect_address: $POD_IP:5432
  data_dir: /data/pgdata
  config_dir: /data/patroni
  custom_conf: /data/pgdata/postgresql.conf
  pgpass: /tmp/pgpass
  use_unix_socket: true
  use_unix_socket_repl: true
  use_pg_rewind: true
  remove_data_directory_on_rewind_failure: true
  basebackup: {checkpoint: fast}
  pre_promote: test -e /tmp/may-promote
  callbacks: {on_role_change: python3 /tmp/promoted.py}
  authentication:
    superuser: {username: $ADMIN_USER}
    replication: {username: controlplane_member, password: "$MEMBER_PASSWORD"}
    rewind: {username: controlplane_member, password: "$MEMBER_PASSWORD"}
  pg_hba:
  - local all all trust
  - local replication all trust
  - host all all all scram-sha-256
  - host replication controlplane_member all scram-sha-256
  parameters:
    unix_socket_directories: /tmp
    max_slot_wal_keep_size: 1GB
    wal_retrieve_retry_interval: 1s
    wal_receiver_status_interval: 1s
    wal_sender_timeout: 15s
    wal_receiver_timeout: 15s
    ssl: "$tls"
    ssl_cert_file: /tmp/tls.pem
    ssl_key_file: /tmp/tls.pem
    archive_mode: "$archive"
    archive_timeout: 60
    archive_command: sh -ec "\$CONTROLPLANE_WAL_ARCHIVE" sh %p %f
END

maintain() {
  for old in replaced/*; do
    if is_older "$old" "$RETENTION_MINUTES"; then discard "$old"; fi
  done
  if is_primary; then tidy; return; fi
  # Only the primary's volume has the time of an import.
  touch last-import
}
# A standby cannot rebuild its indexes. So a member is neither promoted nor ready before it has checked their order.
admit() {
  # One that is behind may lack the newest record, so it checks again.
  is_current=''
  if is_primary || is_streaming; then is_current=yes; fi
  if check_collations 2>/tmp/collations.log; then
    touch /tmp/may-promote
    if [ -n "$is_current" ]; then touch /tmp/may-serve; exit; fi
  elif grep -Eq 'this image sorts|locale is incompatible|could not .* locale' /tmp/collations.log; then
    rm -f /tmp/may-promote
    mv /tmp/collations.log /tmp/wrong-collation
    cat /tmp/wrong-collation >&3
    kill "$patroni_pid"
    exit
  fi
}
monitor() { python3 -u /tmp/monitor.py "$patroni_pid" >&3 2>&3; }
read -r patroni_pid _ </proc/self/stat
touch last-import
repeat 1 admit 3>&1
repeat 3 monitor 3>&1
repeat 20 maintain
repeat 600 check_collations
# These would override the logins that Patroni gives its clients.
unset PGPASSWORD PGUSER PGDATABASE PGHOST PGOPTIONS
exec python3 -m patroni /tmp/patroni.yaml
