#!/bin/sh
# Builds the settee command and the console into a new folder, with their dependencies at the
# versions in package-lock.json.
# Usage, in the repository root after npm ci: sh deploy/build.sh NEW-FOLDER
set -eu
target=${1:?pass a folder that does not exist yet}
mkdir "$target"

# Builds the console, and then all packages.
npm run prepack --workspace @settee/console
tar -cf "$target/built.tar" --exclude='*.map' --exclude='*.d.ts' --exclude=.tsbuildinfo \
  LICENSE package.json package-lock.json ./*/package.json examples/*/package.json \
  packages/*/*/package.json packages/*/*/dist packages/product/settee/bin
cp deploy/probe.js deploy/runtime-hook.js "$target"

cd "$target"
tar -xof built.tar
rm built.tar
# The Jobs of the Helm chart run this code.
ln -s packages/product/settee/dist/kubernetes kubernetes
npm ci --workspace settee --omit=dev --omit=optional --omit=peer --ignore-scripts \
  --prefer-offline --no-audit --no-fund
# `pg` is an optional peer dependency, so check that npm has installed the drivers of the state stores.
(cd packages/data/state && node -e "import('pg'); import('ioredis')")
chmod -R a+rX .
