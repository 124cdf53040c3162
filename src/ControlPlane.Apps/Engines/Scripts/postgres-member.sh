#!/bin/sh -e
# Runs one of three members under Patroni. The file history-id keeps data of another history, such as a restored
# backup, from joining: it has the same system ID, so Patroni could promote it (ADR 220).
seed() {
  prepare_data
  if echo "select rolsuper from pg_roles where rolname = 'app'" | offline postgres | grep -q '= "t"'; then
    echo 'in this data, app is a superuser, which replicas do not permit; undo the restore, and import a dump'; exit 1
  fi
  printf '%s\n' \
    "do 'begin if to_regrole(''controlplane_member'') is null then create role controlplane_member; end if; end'" \
    "alter role controlplane_member login replication password '$MEMBER_PASSWORD'" \
    'grant execute on function pg_ls_dir(text, boolean, boolean), pg_stat_file(text, boolean) to controlplane_member' \
    'grant execute on function pg_read_binary_file(text) to controlplane_member' \
    'grant execute on function pg_read_binary_file(text, bigint, bigint, boolean) to controlplane_member' |
    offline postgres >/dev/null
}
if [ "`cat history-id 2>/dev/null`" != "$HISTORY_ID" ]; then
  if [ "$POD_NAME" != "$SCOPE-0" ]; then
    if [ -e pgdata ]; then mkdir -p replaced; touch pgdata; mv pgdata "replaced/`date -u +%Y%m%dT%H%M%SZ`"; fi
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

# Until its node is declared lost, a dead primary would keep its label, and so its place in the Service.
cat >/tmp/promoted.py <<'END'
import http.client, os, ssl, sys, time
account = "/var/run/secrets/kubernetes.io/serviceaccount/"
tls = ssl.create_default_context(cafile=account + "ca.crt")
headers = {"Authorization": "Bearer " + open(account + "token").read(), "Content-Type": "application/json-patch+json"}
label = "/metadata/labels/controlplane.dev~1database-role"
patch = '[{"op": "test", "path": "%s", "value": "primary"}, {"op": "remove", "path": "%s"}]' % (label, label)
others = list({os.environ["SCOPE"] + end for end in ("-0", "-b-0", "-c-0")} - {os.environ["POD_NAME"]})
while others and sys.argv[2] == "primary":
    try:
        api = http.client.HTTPSConnection(
            os.environ["KUBERNETES_SERVICE_HOST"], os.environ["KUBERNETES_SERVICE_PORT"], timeout=2, context=tls)
        api.request("PATCH", "/api/v1/namespaces/%s/pods/%s" % (os.environ["POD_NAMESPACE"], others[0]), patch, headers)
        if api.getresponse().status in (200, 404, 422):
            others.pop(0)
            continue
    except (OSError, http.client.HTTPException) as error:
        print("cannot remove the former primary's label:", error)
    time.sleep(0.5)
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
    wal_sender_timeout: 15s
    wal_receiver_timeout: 15s
    ssl: "$tls"
    ssl_cert_file: /tmp/tls.pem
    ssl_key_file: /tmp/tls.pem
    archive_mode: "$archive"
    archive_timeout: 60
    archive_command: sh -ec "\$CONTROLPLANE_WAL_ARCHIVE" sh %p %f
END

# A standby whose WAL the primary has recycled never catches up, and Patroni does not notice.
copy_if_left_behind() {
  position=`sql -c 'select pg_last_wal_replay_lsn()'` || return
  is_behind=`PGPASSWORD=$MEMBER_PASSWORD PGCONNECT_TIMEOUT=5 sql -h "$SCOPE" -U controlplane_member -c "
    select min(substr(name, 9)) > substr(pg_walfile_name('$position'::pg_lsn + 1), 9)
    from pg_ls_dir('pg_wal', false, false) name where length(name) = 24"`
  # It may still be replaying what it has.
  [ "$is_behind" = t ] && [ "$position" = "${stuck_at:-}" ] && call_patroni POST /reinitialize '{}'
  stuck_at=$position
}
maintain() {
  for old in replaced/*; do
    if is_older "$old" "$RETENTION_MINUTES"; then discard "$old"; fi
  done
  if is_primary; then tidy; return; fi
  # Only the primary's volume has the time of an import.
  touch last-import
  is_streaming || copy_if_left_behind
}
touch last-import
repeat 20 maintain
# These would override the logins that Patroni gives its clients.
unset PGPASSWORD PGUSER PGDATABASE PGHOST
exec python3 -m patroni /tmp/patroni.yaml
