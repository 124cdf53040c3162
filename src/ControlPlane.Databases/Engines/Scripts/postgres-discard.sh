#!/bin/sh -e
# Deletes the data from before the last import.
sql -c 'drop database if exists previous_app with (force)'
