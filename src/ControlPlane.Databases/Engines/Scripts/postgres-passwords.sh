#!/bin/sh -e
# On a primary, gives app the SCRAM verifier $1, and the members $2. The standbys may need those to connect.
sql -c 'set synchronous_commit = local' -c "alter role app password '$1'; alter role controlplane_member password '$2'"
