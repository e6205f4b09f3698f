#!/bin/sh
# Stands in for your deploy script. It runs as the user serf, gets the release on its standard
# input, and succeeds by exiting with 0. It must also work on a new server, and if it runs twice.
set -e
read -r release
# Otherwise only the user serf could read the new files.
umask 022
cd /srv/web
echo "$release" > release.new
sync -d release.new
mv release.new release
sync -d .
systemctl restart web
echo "$release runs"
