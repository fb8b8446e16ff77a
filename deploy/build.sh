#!/bin/sh
# After npm ci, from the root of the repository: sh deploy/build.sh NEW-FOLDER
# Fills it with the compiled command, the console, and what they need at the versions of the lock.
set -eu
target=${1:?name a new folder}
mkdir "$target"

npm run build -- --noCheck
npm run prepack --workspace @settee/console
tar -cf "$target/built.tar" --exclude='*.map' --exclude='*.d.ts' --exclude=.tsbuildinfo \
  LICENSE package.json package-lock.json ./*/package.json examples/*/package.json \
  packages/*/package.json packages/*/dist packages/settee/bin
cp deploy/probe.js "$target"

cd "$target"
tar -xof built.tar
rm built.tar
npm ci --workspace settee --omit=dev --omit=optional --omit=peer --ignore-scripts --no-audit --no-fund
chmod -R a+rX .
