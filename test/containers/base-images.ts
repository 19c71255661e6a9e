/**
 * Stand-ins for the images on which the Dockerfiles build: a minimal Debian, alone and with this machine's Node or Go.
 * A ContainerHost has no route out, so the packages that a build installs lie in the image, as apt's only source.
 */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import type { ContainerHost } from "./host.ts";

const PACKAGES = "libnftables1 python3 curl";
/** A hook of mmdebstrap, which passes the root. */
const REPOSITORY = `set -e
mkdir -p "$1/srv/packages/partial"
APT_CONFIG=$MMDEBSTRAP_APT_CONFIG apt-get install --yes --download-only --no-install-recommends \\
  -o "Dir::Cache::Archives=$1/srv/packages" ${PACKAGES}
cd "$1/srv/packages"
for file in *.deb; do
  dpkg-deb --field "$file"
  printf 'Filename: %s\\nSize: %s\\nSHA256: %.64s\\n\\n' "$file" "$(stat -c %s "$file")" "$(sha256sum "$file")"
done >Packages
echo 'deb [trusted=yes] file:/srv/packages ./' >"$1/etc/apt/sources.list"`;

export async function importBaseImages(host: ContainerHost): Promise<void> {
  const archive = `${host.folder}/debian.tar`;
  const flags = ["--quiet", "--variant=minbase", `--customize-hook=${REPOSITORY}`];
  await promisify(execFile)("mmdebstrap", [...flags, "bookworm", archive]);
  const path = "ENV PATH=/usr/local/go/bin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
  await host.run(`docker import --change '${path}' ${archive} debian:bookworm-slim
  docker create --name node debian:bookworm-slim true
  docker cp --follow-link "$(command -v node)" node:/usr/local/bin/node
  docker commit node node:24-bookworm-slim
  docker create --name go debian:bookworm-slim true
  tar -C "$(go env GOROOT)" --dereference --transform 's,^\\.,go,' -c . | docker cp - go:/usr/local
  docker commit go golang:1
  docker rm node go`);
}
