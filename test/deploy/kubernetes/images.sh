#!/bin/sh
# Runs in its own mount namespace, and pulls no image.
#   images.sh FOLDER base NODE_PREFIX       makes stand-ins for node:26-slim and for the image of a pod's sandbox
#   images.sh FOLDER build NAME ARGUMENTS…  builds like `docker build --tag NAME`
# Images for the nodes go to FOLDER/archives.
set -eu
folder=$1 action=$2
shift 2
mkdir -p "$folder/archives" "$folder/scratch" "$folder/var-lib"
export TMPDIR="$folder/scratch"
# Buildah keeps a cache there, whatever its flags say.
mount --bind "$folder/var-lib" /var/lib
# It also restarts itself without LD_LIBRARY_PATH.
mount -t tmpfs tmpfs /var/cache/ldconfig
ldconfig -X -C "$folder/ld.so.cache" "$(dirname "$(command -v buildah)")"/../usr/lib/*-linux-*
mount --bind "$folder/ld.so.cache" /etc/ld.so.cache
echo '{ "default": [{ "type": "insecureAcceptAnything" }] }' >"$folder/policy.json"

tool() {
  verb=$1
  shift
  buildah --root "$folder/layers" --runroot "$folder/run" --storage-driver overlay \
    "$verb" --signature-policy "$folder/policy.json" "$@"
}
build() {
  tool build --isolation chroot --format docker --layers --pull-never --tag "$@"
}
archive() {
  file="$folder/archives/$(basename "$1" | tr : -).tar"
  rm -f "$file"
  tool push --quiet "$1" "docker-archive:$file:$1"
}

if [ "$action" = build ]; then
  build "$@"
  archive "$1"
  exit
fi

context="$folder/base"
rm -rf "$context"
debootstrap --variant=minbase "$(. /etc/os-release && echo "$VERSION_CODENAME")" "$context/debian"
rm -f "$context"/debian/var/cache/apt/archives/*.deb
cp -a "$1" "$context/debian/opt/node"
# A mirror of npm or Maven may have its own certificate authority.
cp -rL /usr/local/share/ca-certificates "$context/debian/usr/local/share/"
cp -L /etc/ssl/certs/ca-certificates.crt "$context/debian/opt/authorities.pem"
cat >"$context/Dockerfile" <<'END'
FROM scratch
COPY debian /
RUN useradd --uid 1000 node && echo force-unsafe-io >/etc/dpkg/dpkg.cfg.d/no-sync
ENV PATH=/opt/node/bin:/usr/sbin:/usr/bin NODE_EXTRA_CA_CERTS=/opt/authorities.pem npm_config_update_notifier=false
CMD ["sleep", "infinity"]
END
build docker.io/library/node:26-slim "$context"
archive docker.io/library/node:26-slim
rm -rf "$context"
