#!/bin/sh
# archive.sh TARGET NODE: packs the staged npm package with a Node binary, for hosts without Node.
# Prints the path of the archive.
set -eu
target=$1 node=$2
version=$(sed -n 's/^  "version": "\(.*\)",$/\1/p' build/npm/package.json)
name=grapevine-$version-$target
root=build/$name

rm -rf "$root"
mkdir -p "$root/app"
cp -R build/npm/. "$root/app"
for manual in README.md CHANGELOG.md SECURITY.md LICENSE docs telemetry packaging; do
  mv "$root/app/$manual" "$root"
done
for native in "$root"/app/native/*; do
  [ "${native##*/}" = "$target" ] || rm -r "$native"
done
install -m 755 "$node" "$root/node"
install -m 755 packaging/grapevine.sh "$root/grapevine"

tar -C build --sort=name --owner=0 --group=0 --numeric-owner --mtime="@$SOURCE_DATE_EPOCH" \
  -czf "build/$name.tar.gz" "$name"
echo "build/$name.tar.gz"
