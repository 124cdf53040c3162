#!/bin/sh -e
# Fails if the server has rejected the last import.
if [ -e load-error ]; then cat load-error >&2; exit 1; fi
