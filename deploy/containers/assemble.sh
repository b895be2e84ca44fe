#!/bin/sh
# Usage: assemble.sh ROOT. Copies the files that the images run from a built checkout to their paths below ROOT.

set -euf
root=$1
app=$root/slipway
mkdir -p "$app" "$root/usr/local/bin"

# The build replaces each program's compiled entry point with an import of its bundle.
entry_points=$(grep -rlE --include='*.js' "^import '[./]+bundles/" dist)
# lmdb has a native addon, so it is the only library that is not bundled.
packages=$(npm query '#lmdb, #lmdb *' | node -p 'JSON.parse(fs.readFileSync(0)).map((each) => each.location).join(" ")')

# shellcheck disable=SC2086 # The paths have no spaces.
cp --parents -R $entry_points $packages dist/bundles dist/proto dist/cli/ui/assets dist/cli/commands/user-data/shell \
  dist/LICENSE.third-party package.json LICENSE proto examples/helpers/minimal.sh "$app"
cp deploy/containers/health.js deploy/containers/mock-node-health.js "$app"
install deploy/containers/slipway "$root/usr/local/bin"

# A program that is mounted below /slipway, such as examples/inventory, imports the client as "slipway".
mkdir "$app/dist/client"
echo "export * from '../bundles/client/index.js';" >"$app/dist/client/index.js"

# Only the Node-API addon for glibc is loaded. The others are for musl, or for earlier versions of Node.js.
find "$app/node_modules" -name '*.node' ! -name node.napi.glibc.node -delete

# The checkout's modes depend on its owner's umask.
chmod -R u=rwX,go=rX "$root"
