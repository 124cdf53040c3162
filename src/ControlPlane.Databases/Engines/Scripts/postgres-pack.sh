#!/bin/sh -e
# Writes what postgres-install.sh has unpacked to standard output. The imports also leave their byte code.
has_patroni || { echo "the image's repositories have no Patroni 4 that runs on it" >&2; exit 1; }
python3 -c 'import psycopg2, patroni.api, patroni.ha, patroni.dcs.kubernetes'
tar cf - ./patroni
