#!/bin/sh
# Unpacks the Debian packages $2... into the folder $1, with the dependencies that this machine lacks.
. "$(dirname "$0")/../packages/launcher/scripts/private-apt.sh"
target=$1
shift

# A version in brackets marks an upgrade. Only PostgreSQL's JIT compiler needs LLVM and Z3, which are large.
missing=$(apt -o Dir::State::status=/var/lib/dpkg/status install --simulate --no-install-recommends "$@" |
  awk '$1 == "Inst" && $3 !~ /^\[/ && $2 !~ /^lib(llvm|z3)/ { print $2 }')
unpack "$@" $missing
rm -rf "$folder/usr/share/doc" "$folder/usr/share/man" "$folder/usr/share/locale"

mv -T "$folder" "$target"
