#!/bin/sh -e
# Fills snapshot/ with the content of a new volume. On a full volume, Redis would reject writes.
discard snapshot
size=`used_kib redis`
free=`free_kib`
[ "$free" -gt "$size" ] || { echo "it needs $size KiB, and $free are free; raise databases.redis.size"; exit 1; }
mkdir -p snapshot/redis
sed -E '/^(requirepass|user default) /d' redis.conf >snapshot/redis.conf
redis-cli --rdb snapshot/redis/appendonly.aof || { discard snapshot; exit 1; }
