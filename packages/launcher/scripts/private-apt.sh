# Sourced by scripts that unpack Debian packages into a folder ($1). Any user can run them, and they change nothing else.
# `$folder` is a temporary folder beside $1. `apt` keeps all its files in it.

set -eu
mkdir -p "$(dirname "$1")"
folder=$(mktemp -d "$(realpath -m "$1").XXXXXX")
trap 'rm -rf "$folder"' EXIT
# Some shells leave out the line above when a signal ends them.
trap 'exit 130' INT TERM
chmod 755 "$folder"
mkdir -p "$folder/apt/lists/partial" "$folder/apt/archives/partial" "$folder/lib" "$folder/bin"

# With an empty list of installed packages, apt names every dependency.
: >"$folder/apt/status"
apt() {
  apt-get -q -o Dir::State="$folder/apt" -o Dir::State::status="$folder/apt/status" -o Dir::Cache="$folder/apt" \
    -o Debug::NoLocking=1 -o APT::Sandbox::User=root -o Acquire::Retries=3 "$@"
}

# Downloads packages without their dependencies, and unpacks them.
unpack() {
  (cd "$folder/apt/archives" && apt download "$@")
  for package in "$folder"/apt/archives/*.deb; do
    dpkg-deb -x "$package" "$folder"
  done
  rm -r "$folder/apt"
}

apt update
