#!/bin/sh -e
# Deletes the data that restores have replaced on a standby.
discard replaced
