#!/bin/sh
# Runs after an installation or an upgrade. It neither starts nor restarts the node: a new node
# needs its settings first, and the nodes of a cluster must restart one at a time.
set -e
getent group reprise >/dev/null || groupadd --system reprise
getent passwd reprise >/dev/null ||
  useradd --system --gid reprise --home-dir /var/lib/reprise --no-create-home --shell /usr/sbin/nologin reprise
if [ -d /run/systemd/system ]; then
  systemctl daemon-reload
fi
