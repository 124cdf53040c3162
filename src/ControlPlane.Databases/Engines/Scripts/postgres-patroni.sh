#!/bin/sh -e
# Precedes the scripts that need Patroni or its Python. postgres-install.sh has put those into /app/patroni.
patroni_root=${patroni_root:-/app/patroni}
if [ -d "$patroni_root" ]; then
  PATH=$PATH:$patroni_root/usr/bin
  LD_LIBRARY_PATH=`printf '%s:' "$patroni_root"/usr/lib/*-linux-gnu "$patroni_root"/lib/*-linux-gnu`$patroni_root/lib
  export LD_LIBRARY_PATH PYTHONPATH="$patroni_root/usr/lib/python3/dist-packages"
fi
# Earlier versions have no quorum mode.
has_patroni() { python3 -m patroni --version | grep -Eq ' ([4-9]|[1-9][0-9])\.'; }
is_primary() { [ "`sql -c 'select pg_is_in_recovery()'`" = f ]; }
is_streaming() { [ "`sql -c 'select status from pg_stat_wal_receiver'`" = streaming ]; }
# Sends the method $1 with the JSON $3 to the path $2 of this member's Patroni, and prints the response.
call_patroni() {
  python3 - "$@" <<'END'
# include: member_api.py
END
}
