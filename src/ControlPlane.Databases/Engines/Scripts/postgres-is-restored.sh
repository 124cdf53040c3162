#!/bin/sh -e
# Fails if the data had no database app, so that the start has created an empty one.
[ ! -e /tmp/created-app ]
