import { DEBIAN_CLASS_PATH } from '@conclave/server'
import {
  CHECKSUMS_FILE,
  MAVEN_ARGUMENTS,
  mavenProject,
  pinnedChecksums,
  RELEASE_FOLDER,
  ZOOKEEPER_VERSION,
} from './pinned.ts'

/** The part of `install.sh` that provides Java and ZooKeeper. It sets `classes`, and `unit` to the text of the unit. */
export const CHOOSE_RELEASE = `release=/opt/conclave/${RELEASE_FOLDER}
debian=${DEBIAN_CLASS_PATH}

packages() {
  # A new machine has no lists of packages, or old ones.
  apt-get update && DEBIAN_FRONTEND=noninteractive apt-get install -y "$@"
}
class_path_in() { sed -n 's/^ExecStart=.* -cp \\([^ ]*\\) .*/\\1/p' "$1" 2>/dev/null || :; }

# Verifies the files in the folder $1, and copies them. A running server may use an existing copy, so that stays.
install_release() {
  [ ! -d "$release" ] || return 0
  (cd "$1" && sha256sum --check --quiet --strict ${CHECKSUMS_FILE} >&2) || fail "the files of ZooKeeper in $1 do not match their checksums"
  rm -rf "$release.tmp"
  while read -r _ file; do install -D -m 644 "$1/$file" "$release.tmp/$file"; done <"$1/${CHECKSUMS_FILE}"
  mv -T "$release.tmp" "$release"
}

fetch_release() {
  command -v mvn >/dev/null || packages maven || return
  mkdir -p maven
  cat >maven/pom.xml <<'END'
${mavenProject()}END
  cat >maven/${CHECKSUMS_FILE} <<'END'
${pinnedChecksums()}END
  echo "Fetching ZooKeeper ${ZOOKEEPER_VERSION} with Maven."
  (cd maven && timeout 300 mvn ${MAVEN_ARGUMENTS.join(' ')} >&2)
}

[ -x /usr/bin/java ] || packages default-jre-headless
written=$(class_path_in zookeeper.service)
installed=$(class_path_in /etc/systemd/system/zookeeper.service)
classes="$release/conf:$release/lib/*"
if [ "\${written#*"$debian"}" = "$written" ]; then
  echo "zookeeper.service has a class path of its own, which stays."
  classes=$debian
elif [ "\${CONCLAVE_ZOOKEEPER_HOME:-}" = /usr/share/java ]; then
  classes=$debian
elif [ -n "\${CONCLAVE_ZOOKEEPER_HOME:-}" ]; then
  case $CONCLAVE_ZOOKEEPER_HOME in
    [!/]* | *[!a-zA-Z0-9/._+-]*) fail "CONCLAVE_ZOOKEEPER_HOME must be an absolute path without spaces or special characters" ;;
  esac
  classes="$CONCLAVE_ZOOKEEPER_HOME/conf:$CONCLAVE_ZOOKEEPER_HOME/lib/*:$CONCLAVE_ZOOKEEPER_HOME/*"
elif [ -d ${RELEASE_FOLDER} ]; then
  # 'conclave ensemble upgrade' has added this folder.
  install_release ${RELEASE_FOLDER}
elif [ -n "$installed" ]; then
  # A second run must not upgrade the server.
  classes=$(cat /etc/zookeeper/class-path 2>/dev/null) || classes=$debian
elif [ -d "$release" ] || fetch_release; then
  install_release maven
else
  echo "install.sh: warning: Maven could not fetch ZooKeeper ${ZOOKEEPER_VERSION}, so this server gets the system's package" >&2
  classes=$debian
fi
unit=$(sed "s|$debian|$classes|" zookeeper.service)
case $unit in
  */usr/share/java/zookeeper.jar*) [ -e /usr/share/java/zookeeper.jar ] || packages libzookeeper-java ;;
esac
used=$(printf '%s\\n' "$unit" | class_path_in - | tr -d "\\"'")
# A unit may take its class path from a variable.
case $used in '' | *'$'*) used=$classes ;; esac
version=$(/usr/bin/java -cp "$used" org.apache.zookeeper.Version --short 2>/dev/null) ||
  fail "Java cannot run ZooKeeper from $used: install both again"`
