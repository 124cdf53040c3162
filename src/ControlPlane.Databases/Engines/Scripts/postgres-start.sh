#!/bin/sh -e
# Runs a single instance.
prepare_data
if [ -n "$TLS_PEM" ]; then set -- -c ssl=on -c ssl_cert_file=/tmp/tls.pem -c ssl_key_file=/tmp/tls.pem; fi
if [ -n "$CONTROLPLANE_WAL_ARCHIVE" ]; then
  # shellcheck disable=SC2016 # The server's shell expands it.
  set -- "$@" -c archive_mode=on -c archive_timeout=60 -c archive_command='sh -ec "$CONTROLPLANE_WAL_ARCHIVE" sh %p %f'
fi
[ -e last-import ] || touch last-import
maintain() { check_collations; tidy; }
repeat 600 maintain
# Foreign-data wrappers would inherit it.
unset PGOPTIONS
exec postgres -h "${LISTEN_ADDRESS:-*}" -k /tmp "$@"
