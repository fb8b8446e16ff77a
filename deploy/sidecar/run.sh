#!/bin/sh
# Runs `settee mesh run` with the given arguments, and keeps the container alive after an upgrade.
# Kubernetes restarts a container that exits, and the old release would then take the ports back.
settee mesh run "$@" &
child=$!
trap 'kill "$child"; wait "$child"; exit $?' TERM
wait "$child" || exit

echo 'Another container has taken over. Change the image of this one for the next upgrade.'
sleep infinity &
child=$!
trap 'kill "$child"; exit 0' TERM
wait "$child"
