#!/bin/sh -e
# On a primary, gives app the SCRAM verifier $1, and the members $2. The standbys may need those to connect.
# They are sent as rows, because settings and extensions can record the text of any statement.
printf '%s\t%s\n' app "$1" controlplane_member "$2" | sql -1 -c 'set local synchronous_commit = local' \
  -c 'create temporary table verifiers (role name, verifier text)' -c 'copy verifiers from stdin' \
  -c 'update pg_authid set rolpassword = verifier from verifiers where rolname = role'
