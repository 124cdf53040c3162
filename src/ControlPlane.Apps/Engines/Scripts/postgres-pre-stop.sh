#!/bin/sh -e
# On SIGTERM, the server would wait for its clients to disconnect.
# shellcheck disable=SC2086,SC2162 # A process ID has only digits.
read pid <pgdata/postmaster.pid; kill -INT $pid
