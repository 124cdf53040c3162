#!/bin/sh -e
# Precedes a start script. The server inherits the lock, and the kernel releases it when its last process exits.
command -v flock >/dev/null || { echo 'the image has no flock; set an image with util-linux or BusyBox'; exit 1; }
# A volume without the lock file can hold the stale import of a killed client.
if [ ! -e server.lock ] && [ -e imported.rdb ]; then mv imported.rdb abandoned.rdb; fi
exec 9>>server.lock
flock -n 9 || { echo 'waiting: another pod has this volume, and a database can have only one replica'; flock 9; }
discard snapshot
is_older() { [ -n "`find "$1" -prune -mmin +"$2" 2>/dev/null`" ]; }
# Not a child of the server, which would take its exit for a crash.
repeat() { (exec 9>&- >/dev/null 2>&1; while sleep "$1"; do "$2" || true; done &); }
