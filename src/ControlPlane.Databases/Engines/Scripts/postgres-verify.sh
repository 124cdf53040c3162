#!/bin/sh -e
# Fails if the database app accepts no connections.
sql -d app -o /dev/null -c 'select 1'
