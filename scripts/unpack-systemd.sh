#!/bin/sh
# Unpacks a minimal Debian with systemd into the folder $1, as the root of a container for systemd-nspawn.
# Further arguments name more packages.
. "$(dirname "$0")/../packages/launcher/scripts/private-apt.sh"
target=$1
shift

unpack $(apt install --simulate --no-install-recommends \
  systemd systemd-container base-files bash dash coreutils grep libc-bin passwd util-linux libstdc++6 libatomic1 "$@" |
  awk '$1 == "Inst" { print $2 }')
rm -rf "$folder/usr/share/doc" "$folder/usr/share/man" "$folder/usr/share/locale"

# No install script has run, so this merges /usr and creates root's account.
for name in bin sbin lib lib64; do
  mkdir -p "$folder/$name" "$folder/usr/$name"
  cp -a "$folder/$name/." "$folder/usr/$name"
  rm -r "${folder:?}/$name"
  ln -s "usr/$name" "$folder/$name"
done
echo 'root:x:0:0:root:/root:/bin/sh' >"$folder/etc/passwd"
echo 'root:x:0:' >"$folder/etc/group"

rm -rf "$target"
mv -T "$folder" "$target"
