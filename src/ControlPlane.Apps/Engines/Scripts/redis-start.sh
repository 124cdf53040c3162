#!/bin/sh -e
# Redis loads a file named appendonly.aof that has the format of a snapshot, but ignores dump.rdb.
found=`redis-server --version` || found='no redis-server'
case $found in *" v=$MAJOR_VERSION."*) ;; *) wrong_image; esac
if [ -e imported.rdb ]; then rm -rf redis; mkdir redis; mv imported.rdb redis/appendonly.aof; fi
mkdir -p redis
echo "requirepass $REDISCLI_AUTH" >/tmp/redis.conf
exec redis-server /tmp/redis.conf --dir redis --appendonly yes --save '' --repl-diskless-sync-delay 0
