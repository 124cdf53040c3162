#!/bin/sh -e
# Records how the running image sorts text, before a restart can change it.
check_collations
