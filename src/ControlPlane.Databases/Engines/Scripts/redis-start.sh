#!/bin/sh -e
# Redis loads a file named appendonly.aof that has the format of a snapshot, but ignores dump.rdb.
found=`redis-server --version` || found='no redis-server'
case $found in *" v=$MAJOR_VERSION."*) ;; *) wrong_image; esac
rm -rf staged trial.rdb import-* export-* redis/temp-*

# redis.conf has the user's CONFIG REWRITE, which also copies the settings that are made here.
managed='^(requirepass|user default|maxmemory|loadmodule|dir) '
[ -e redis.conf ] || touch redis.conf
if grep -Eq "$managed" redis.conf; then sed -Ei "/$managed/d" redis.conf; fi
echo "requirepass $REDISCLI_AUTH" >/tmp/redis.conf
for module in /usr/local/lib/redis/modules/*.so; do
  if [ -s "$module" ]; then echo "loadmodule $module" >>/tmp/redis.conf; fi
done
# The rest is for the program, fragmentation, and the pages that a fork copies.
# shellcheck disable=SC2003 # Kubernetes expands the shell's own syntax for arithmetic.
if [ "${MEMORY_LIMIT_MIB:-0}" -gt 20 ]; then
  echo "maxmemory `expr '(' "$MEMORY_LIMIT_MIB" - 16 ')' '*' 2 / 3`mb" >>/tmp/redis.conf
fi
set -- /data/redis.conf --include /tmp/redis.conf --save '' --repl-diskless-sync-delay 0

# Only a server knows whether it can load a file. If the trial kills this container, the next start has the old data.
if [ -e imported.rdb ]; then
  echo 'Redis did not load the file. If no reason follows, raise databases.redis.memory' >load-error
  mv imported.rdb trial.rdb
  redis-server "$@" --port 0 --unixsocket /tmp/trial --dbfilename trial.rdb --appendonly no --loglevel warning \
    >>load-error 2>&1 &
  while kill -0 $! 2>/dev/null && [ "`redis-cli -s /tmp/trial ping 2>&1`" != PONG ]; do sleep 0.1; done
  redis-cli -s /tmp/trial shutdown nosave 2>/dev/null || true
  if wait $!; then mkdir staged; mv trial.rdb staged/appendonly.aof; mv staged incoming; else rm trial.rdb; fi
fi
if [ -e incoming ]; then
  rm -f load-error
  if [ -e redis ]; then discard previous; touch redis; mv redis previous; fi
  mv incoming redis
  sync .
fi
mkdir -p redis

# A power loss can leave garbage at the end of the log, on which Redis would not start.
last=`sed -n 's/^file \([^ ]*\) .*type i.*/\1/p' redis/appendonlydir/appendonly.aof.manifest 2>/dev/null | tail -n 1`
log=redis/appendonlydir/$last
if [ -f "$log" ] && ! report=`redis-check-aof "$log" 2>&1`; then
  valid=`echo "$report" | sed -n 's/.*ok_up_to=\([0-9]*\).*/\1/p'`
  copy=damaged-`date +%Y%m%d-%H%M%S`.aof
  if [ -n "$valid" ] && { dd bs=1 skip="$valid" count=0 2>/dev/null; cat; } <"$log" >"$copy" && sync "$copy" .; then
    truncate -s "$valid" "$log"
    echo "warning: $log was damaged after byte $valid; moved the rest to /data/$copy"
  fi
fi

# A client restarts the pod after its import. This does so for one that was killed.
tidy() {
  if [ -e imported.rdb ] || [ -e incoming ]; then sleep 10; redis-cli shutdown; fi
  if [ -e previous ] && is_older previous "$RETENTION_MINUTES"; then discard previous; fi
  for file in import-* export-*; do if [ -e "$file" ] && is_older "$file" 1440; then rm "$file"; fi; done
}
repeat 10 tidy
exec redis-server "$@" --dir redis --appendonly yes
