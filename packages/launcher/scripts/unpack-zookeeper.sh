#!/bin/sh
# Unpacks Debian's Apache ZooKeeper and Java into the folder $1. The folder is fit for CONCLAVE_ZOOKEEPER_HOME: jars in `lib`, and a `bin/java`.
. "$(dirname "$0")/private-apt.sh"

# Node.js needs the same C libraries as Java, except snappy.
packages=$(apt install --simulate --no-install-recommends libzookeeper-java default-jre-headless |
  sed -nE 's/^Inst ((lib.*-(java|jni)|libsnappy.*|openjdk-.*)) \(.*/\1/p')
unpack $packages

# Java's configuration consists of absolute links to /etc.
find "$folder/usr/lib/jvm" -type l -lname '/etc/*' | while read -r link; do
  ln -sfnr "$folder$(readlink "$link")" "$link"
done
java=$(cd "$folder" && find usr/lib/jvm -path '*/bin/java' -type f)
jni=$(cd "$folder" && dirname "$(find usr/lib -name libsnappyjava.so)")
cat >"$folder/bin/java" <<END
#!/bin/sh
root=\$(dirname "\$0")/..
export LD_LIBRARY_PATH="\$root/$jni:\$root/$(dirname "$jni")"
[ ! -f "\$root/classes.jsa" ] || set -- -XX:SharedArchiveFile="\$root/classes.jsa" "\$@"
exec "\$root/$java" "\$@"
END
chmod +x "$folder/bin/java"
# Other jars would be a second logger.
for name in zookeeper zookeeper-jute slf4j-api slf4j-simple 'commons-*' 'jackson-*' 'jetty*' metrics-core 'netty-*' \
  servlet-api snappy-java; do
  find "$folder/usr/share/java" -type f -name "$name.jar" -exec mv {} "$folder/lib" \;
done
rm -r "$folder/usr/share"

mv -T "$folder" "$1"
