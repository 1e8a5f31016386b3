#!/bin/sh
# Unpacks Debian's Chromium without a window, and the libraries that this machine lacks, into the folder $1. `bin/chromium`
# starts it.
. "$(dirname "$0")/../packages/launcher/scripts/private-apt.sh"

packages=$(apt -o Dir::State::status=/var/lib/dpkg/status install --simulate --no-install-recommends \
  chromium-headless-shell | sed -nE 's/^Inst ([^ ]+) .*/\1/p')
# Chromium reads the files of chromium-common from its own folder, so an installed copy of that package does not help.
unpack $(printf '%s\n' chromium-headless-shell chromium-common $packages | sort -u)

libraries=$(cd "$folder" && find usr/lib -name '*.so*' -printf '$root/%h\n' | sort -u | paste -sd:)
cat >"$folder/bin/chromium" <<END
#!/bin/sh
root=\$(dirname "\$0")/..
export LD_LIBRARY_PATH="$libraries"
exec "\$root/usr/lib/chromium/chromium-headless-shell" "\$@"
END
chmod +x "$folder/bin/chromium"
rm -rf "$folder/usr/share/doc" "$folder/usr/share/man"

mv -T "$folder" "$1"
