#!/bin/bash
# Copies standard input, replacing each official image's name by that of its substitute, if setup.sh has built one.
set -euo pipefail
rules=$(docker images --format '{{.Repository}}:{{.Tag}}' 2>/dev/null | sed -n 's|^likectl/\(.*\)|s#(^\|[ =])\1( \|$)#\\1&\\2#g|p') || true
exec sed -E "$rules"
