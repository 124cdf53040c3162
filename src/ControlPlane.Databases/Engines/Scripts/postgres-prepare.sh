#!/bin/sh -e
# Creates an empty database with the ID $1, and runs the SQL on standard input in it. The dump has the LC_COLLATE $2
# and the LC_CTYPE $3, and app itself creates the extensions $4.
touch last-import
for old in `sql -c "select datname from pg_database where datname ~ '^app_(import|replaced)_[0-9a-f]+\Z'"`; do
  sql -c "drop database $old"
done
size=`sql -c "select pg_database_size('app') / 1024"`
has_previous=`sql -c "select 1 from pg_database where datname = 'previous_app'"`
if [ -n "$has_previous" ] && [ "`free_kib`" -lt $((size * 2)) ]; then
  echo 'the volume has no room for another copy beside the data from before the last import; raise' \
    'databases.postgres.size, or run: controlplane app db undo postgres import --discard' >&2
  exit 1
fi
if [ "`free_kib`" -lt $((size * 3)) ]; then
  echo 'warning: backups may not fit while the replaced data is kept; raise databases.postgres.size, or afterward' \
    'run: controlplane app db undo postgres import --discard' >&2
fi
# The app can neither connect nor change a setting until the superuser's work is done.
create="create database app_import_$1 template template0 connection limit 0"
libc="lc_collate :'collate' lc_ctype :'ctype'"
if [ "$MAJOR_VERSION" -ge 15 ]; then libc="$libc locale_provider libc"; fi
code_points="lc_collate 'C' lc_ctype 'C.UTF-8'"
if [ "$MAJOR_VERSION" -ge 17 ]; then code_points="locale 'C.UTF-8' locale_provider builtin"; fi
if [ -z "$2" ] || ! echo "$create $libc" | sql -v collate="$2" -v ctype="$3" 2>/dev/null; then
  [ -z "$2" ] || echo "warning: dropped the locale $2, which the image lacks; text now sorts by code point" >&2
  sql -c "$create $code_points"
fi
extension_sql "app_import_$1"
declared=''
for one in $EXTENSIONS; do
  case " $4 " in *" $one "*) ;; *) declared="$declared $one"; esac
done
create_extensions "app_import_$1" "$declared"
grant_extensions "app_import_$1" '*'
# As with a trusted extension, app owns the extension but not its functions. No command sets these two owners.
# A dump can have passwords, as in a user mapping, so nothing records its statements until postgres-adjust.sh.
sql -d "app_import_$1" <<END
update pg_extension set extowner = 'app'::regrole;
update pg_publication set pubowner = 'app'::regrole;
select format('grant usage on schema %I to app', nspname) from pg_namespace where oid >= 16384 \gexec
alter role app in database app_import_$1 set log_min_messages = fatal;
alter role app in database app_import_$1 set pg_stat_statements.track = none;
alter schema public owner to app;
alter database app_import_$1 owner to app;
alter database app_import_$1 connection limit -1;
END
