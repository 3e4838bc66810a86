#!/bin/sh
# Whether this server's container has begun a run that is not complete.
set -eu
[ -s /var/lib/gossamer/run ]
! grep -qsE '"stopped_by": *"(rounds|target_accuracy|patience|target_epsilon|budget)"' \
  "$(cat /var/lib/gossamer/run)/summary.json"
