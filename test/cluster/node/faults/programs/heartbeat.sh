#!/bin/sh
# The program under `conclave lock`. It writes heartbeats to the journal for a second, and then until the file
# `favourite` names a holder on another host. Arguments: the number of the host, the journal, and that file.

beats=0
while read -r seconds _ </proc/uptime; do
  # The clock has two decimal places.
  atMs="${seconds%.*}${seconds#*.}0"
  printf '{"type":"beat","right":"conclave lock","holder":"%s-command","token":"%s","atMs":%s}\n' \
    "$1" "$CONCLAVE_FENCING_TOKEN" "$atMs" >>"$2"
  sleep 0.1
  beats=$((beats + 1))
  read -r favourite <"$3"
  [ "$beats" -lt 10 ] || [ "$favourite" = nobody ] || [ "${favourite%%-*}" = "$1" ] || exit 0
done
