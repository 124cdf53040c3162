#!/bin/sh -e
# The password is set at each start, because a restored volume may be from another environment.
found=`postgres -V` || found='no postgres'
case $found in *") $MAJOR_VERSION"[!0-9]*) ;; *) wrong_image; esac
if [ ! -e pgdata ]; then
  rm -rf new
  initdb -D new -U app -E UTF8 --locale=C.UTF-8 -k --auth-local=trust --auth-host=scram-sha-256
  echo 'host all all all scram-sha-256' >>new/pg_hba.conf
  echo 'create database app' | postgres --single -D new -c exit_on_error=on postgres >/dev/null
  mv new pgdata
fi
chmod 700 pgdata
rm -f pgdata/postmaster.pid /tmp/.s.PGSQL.*
echo "alter role app password '$PGPASSWORD'" |
  postgres --single -c exit_on_error=on -c log_min_error_statement=panic postgres >/dev/null
exec postgres -h '*' -k /tmp
