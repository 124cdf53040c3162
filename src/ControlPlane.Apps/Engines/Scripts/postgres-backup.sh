#!/bin/sh -e
# Fills snapshot/ with the content of a new volume.
rm -rf snapshot; pg_basebackup -c fast -D snapshot/pgdata
