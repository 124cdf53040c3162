#!/bin/sh -e
# Succeeds once the server has loaded its data.
[ "`redis-cli ping`" = PONG ]
