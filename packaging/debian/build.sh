#!/bin/sh
# build.sh TARGET: builds a Debian package from the directory created by archive.sh. Prints its
# path.
set -eu
target=$1
case $target in
  linux-x64) architecture=amd64 ;;
  linux-arm64) architecture=arm64 ;;
esac
version=$(sed -n 's/^  "version": "\(.*\)",$/\1/p' build/npm/package.json)
here=packaging/debian
root=build/debian-$architecture
package=build/grapevine_${version}_$architecture.deb

rm -rf "$root"
mkdir -p "$root/usr/lib" "$root/usr/bin"
cp -R "build/grapevine-$version-$target" "$root/usr/lib/grapevine"
ln -s ../lib/grapevine/grapevine "$root/usr/bin/grapevine"
install -m 644 $here/agent.yaml "$root/usr/lib/grapevine/agent.yaml"
install -Dm 644 $here/grapevine.sysusers "$root/usr/lib/sysusers.d/grapevine.conf"
install -Dm 644 -t "$root/lib/systemd/system" $here/grapevine.service $here/grapevine.socket

documents=$root/usr/share/doc/grapevine
mkdir -p "$documents"
for manual in README.md CHANGELOG.md SECURITY.md LICENSE docs telemetry packaging; do
  mv "$root/usr/lib/grapevine/$manual" "$documents"
done
cat LICENSE "$root/usr/lib/grapevine/app/THIRD-PARTY-LICENSES.md" >"$documents/copyright"

mkdir "$root/DEBIAN"
install -m 755 -t "$root/DEBIAN" $here/postinst $here/prerm $here/postrm
sed -e "s/@VERSION@/$version/" -e "s/@ARCHITECTURE@/$architecture/" \
  -e "s/@SIZE@/$(du -sk "$root" | cut -f 1)/" $here/control >"$root/DEBIAN/control"

# The fastest level takes a tenth of the time for 10% more size.
dpkg-deb --root-owner-group -Zxz -z0 --build "$root" "$package" >/dev/null
echo "$package"
