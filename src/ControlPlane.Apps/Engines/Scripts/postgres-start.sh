#!/bin/sh -e
# Roles are set up at each start, because a restored volume may be from another environment or an older release.
found=`postgres -V` || found='no postgres'
case $found in *") $MAJOR_VERSION"[!0-9]*) ;; *) wrong_image; esac
# Runs each line of standard input. The app's own defaults for a database must not keep the server from starting.
offline() {
  postgres --single -c exit_on_error=on -c log_min_error_statement=panic -c log_checkpoints=off \
    -c default_transaction_read_only=off -c statement_timeout=0 "$@"
}
if [ ! -e pgdata ]; then
  rm -rf new
  initdb -D new -U "$ADMIN_USER" -E UTF8 --locale=C.UTF-8 -k --auth-local=trust --auth-host=scram-sha-256
  echo 'host all all all scram-sha-256' >>new/pg_hba.conf
  printf '%s\n' 'create role app login createdb' 'create database app owner app' | offline -D new postgres >/dev/null
  mv new pgdata
  sync .
fi
chmod 700 pgdata
rm -f pgdata/postmaster.pid /tmp/.s.PGSQL.*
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
if [ -n "$TLS_PEM" ]; then
  (umask 077; echo "$TLS_PEM" >/tmp/tls.pem)
  set -- -c ssl=on -c ssl_cert_file=/tmp/tls.pem -c ssl_key_file=/tmp/tls.pem
fi

# Without FORCE, a database that is in use stays.
tidy() {
  is_older last-import 60 || return
  printf '%s\n' "select 'drop database ' || datname from pg_database
    where datname ~ '^app_(import|replaced)_[0-9a-f]+\\Z' \\gexec" | sql
  is_older last-import "$RETENTION_MINUTES" && sql -c 'drop database if exists previous_app'
}
[ -e last-import ] || touch last-import
repeat 600 tidy
exec postgres -h '*' -k /tmp "$@"
