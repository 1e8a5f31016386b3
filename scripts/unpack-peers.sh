#!/bin/sh
# Unpacks Debian's Apache Curator (Java), a Java compiler, and kazoo (Python) into the folder $1: `lib` contains the jars,
# and `python` the Python modules. The other jars come with Apache ZooKeeper.
. "$(dirname "$0")/../packages/launcher/scripts/private-apt.sh"

unpack libcurator-client-java libcurator-framework-java libcurator-recipes-java libcurator-discovery-java \
  libguava-java libeclipse-jdt-core-java python3-kazoo python3-six
find "$folder/usr/share/java" -type f -name '*.jar' -exec mv {} "$folder/lib" \;
mv "$folder/usr/lib/python3/dist-packages" "$folder/python"
rm -r "$folder/usr" "$folder/bin"

mv -T "$folder" "$1"
