#!/bin/sh -e
# Runs before every other script. A caller of wrong_image sets $found.
# shellcheck disable=SC2154 # The caller sets it.
# Debian keeps the server's programs out of the PATH.
PATH=/usr/lib/postgresql/$MAJOR_VERSION/bin:$PATH
cd /data
wrong_image() { echo "the image has $found; set an image with version $MAJOR_VERSION"; exit 1; }
