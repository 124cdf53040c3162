#!/bin/sh -e
# Deletes the data from before the last import.
discard previous
