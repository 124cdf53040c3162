#!/bin/sh -e
# Runs after a backup, whatever its result.
discard snapshot
