#!/bin/sh -e
# Succeeds if members can run on this image as it is.
has_patroni 2>/dev/null
