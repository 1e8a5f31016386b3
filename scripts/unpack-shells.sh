#!/bin/sh
# Unpacks Debian's zsh and fish into the folder $1, for the tests of the tab key. `bin/zsh` and `bin/fish` start them.
. "$(dirname "$0")/../packages/launcher/scripts/private-apt.sh"

libraries=$(apt -o Dir::State::status=/var/lib/dpkg/status install --simulate --no-install-recommends zsh fish |
  sed -nE 's/^Inst (lib(cap|pcre|tinfo|ncurses|gdbm)[^ ]*) .*/\1/p')
unpack zsh zsh-common fish fish-common $libraries

# Debian 12 has zsh in /bin, later releases in /usr/bin.
[ ! -f "$folder/bin/zsh" ] || mv "$folder/bin/zsh" "$folder/usr/bin"
path=$(cd "$folder" && find usr/lib lib -name 'lib*.so*' -printf '$root/%h\n' | sort -u | paste -sd:)
for shell in zsh fish; do
  cat >"$folder/bin/$shell" <<END
#!/bin/sh
root=\$(dirname "\$0")/..
export LD_LIBRARY_PATH="$path"
exec "\$root/usr/bin/$shell" "\$@"
END
  chmod +x "$folder/bin/$shell"
done
rm -rf "$folder/usr/share/doc" "$folder/usr/share/man"

mv -T "$folder" "$1"
