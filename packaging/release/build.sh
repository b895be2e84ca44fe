#!/usr/bin/env bash
# Entry point of `npm run release`. It builds an export of HEAD, so no untracked file, old build or edited dependency
# can reach a release. It is a shell script because it runs before any dependency is installed.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
umask 022

usage='usage: npm run release -- [--compression xz|gzip] [--out DIR]

Builds the two npm packages, the agent packages, the Helm chart, a bill of materials and SHA256SUMS from the current
commit, and prints their paths. DIR must be empty or missing. Default: release

With --compression gzip, the .deb and .rpm files build faster and are larger. Default: xz'

fail() {
  printf 'Cannot build the release: %s\n' "$*" >&2
  exit 1
}

arguments=$*
reject_arguments() {
  printf 'Invalid arguments: %s\n%s\n' "$arguments" "$usage" >&2
  exit 2
}

out=$PWD/release
compression=xz
while (($# > 0)); do
  case $1 in
    --out=* | --compression=*) set -- "${1%%=*}" "${1#*=}" "${@:2}" ;;
  esac
  case $1:${2-} in
    --out:?*) out=$2 ;;
    --compression:xz | --compression:gzip) compression=$2 ;;
    --help:* | -h:*)
      echo "$usage"
      exit
      ;;
    *) reject_arguments ;;
  esac
  shift 2
done
# npm runs scripts in the project's root, and saves the user's directory in INIT_CWD.
[[ $out == /* ]] || out=${INIT_CWD:-$PWD}/$out

for entry in git:git curl:curl tar:tar dpkg-deb:dpkg rpmbuild:rpm; do
  command -v "${entry%:*}" >/dev/null || fail "${entry%:*} is not installed. On Debian, install the package ${entry#*:}."
done

[[ -e .git ]] || fail "$PWD is not a git checkout. Clone the repository."
changes=$(git status --short --untracked-files=no)
[[ -z $changes ]] || fail "these changes are not committed. Commit or stash them."$'\n'"$changes"
commit=$(git rev-parse HEAD)
version=$(node --print 'require("./package.json").version')

mkdir -p "$out" || fail "$out cannot be created."
[[ -w $out ]] || fail "$out is not writable."
[[ -z $(ls -A "$out/") ]] || fail "$out is not empty. Move it away, or pass another directory with -- --out DIR."

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
# The bill of materials takes the product's name from this directory.
source=$work/slipway
files=$work/files
mkdir "$source" "$files"

git archive "$commit" | tar -x --no-same-permissions -C "$source"
cd "$source"

echo "Building Slipway $version from commit $commit" >&2
npm ci --include=dev --ignore-scripts --no-audit --no-fund --loglevel=error >&2
# The prepare script compiles dist/, so it must run even if the user's npm settings turn scripts off.
npm pack --ignore-scripts=false --loglevel=error --pack-destination "$files" >/dev/null
npm run --silent package:client -- --out "$files" >/dev/null
npm run --silent package -- --pinned-node --compression "$compression" --out "$files" >/dev/null
# A chart without dependencies is a plain archive of its directory.
tar -czf "$files/slipway-chart-$version.tgz" --owner=0 --group=0 --transform 's/^helm/slipway/' -C deploy helm
node packaging/release/print-sbom.ts >"$files/slipway-$version.cdx.json"

cd "$files"
sha256sum slipway* >SHA256SUMS
mv slipway* SHA256SUMS "$out/"
printf '%s\n' "$out"/*
