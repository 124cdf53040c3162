#!/bin/sh -e
# Prints the KiB in use, the number of connections, "version=" with the server's, and then any warnings, each on a line.
exec 2>/dev/null
used_kib .
clients=`redis-cli info clients | sed -n 's/^connected_clients:\([0-9]*\).*/\1/p'`
echo $((${clients:-1} - 1))
redis-cli info server | sed -n 's/^redis_version:\([0-9.]*\).*/version=\1/p'
for file in damaged-*.aof; do
  if [ -e "$file" ]; then echo "the damaged end of its log was moved to /data/$file; examine and delete that file"; fi
done
if [ -e abandoned.rdb ]; then echo 'an interrupted import was not loaded; delete /data/abandoned.rdb'; fi
