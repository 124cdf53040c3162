#!/bin/sh -e
# Checks a new image. Only the exit code 1 rejects it.
found=`redis-server --version` || found='no redis-server'
case $found in *" v=$MAJOR_VERSION."*) ;; *) wrong_image; esac
