#!/bin/sh -e
# Fills snapshot/ with the content of a new volume.
rm -rf snapshot; mkdir -p snapshot/redis
redis-cli --rdb snapshot/redis/appendonly.aof
