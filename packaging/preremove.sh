#!/bin/sh
# Stops the node before a removal, but not before an upgrade. The data and its user stay.
set -e
case $1 in
  remove | 0) # from dpkg, from rpm
    if [ -d /run/systemd/system ]; then
      systemctl stop reprise.service
      systemctl disable reprise.service
    fi
    ;;
esac
