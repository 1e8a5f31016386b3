#!/bin/sh
# Unpacks Debian's Redis and Dask (Python) into the folder $1, for `npm run bench -- cluster`: `bin/redis-server`, and the Python
# modules in `python`.
. "$(dirname "$0")/../packages/launcher/scripts/private-apt.sh"

python=$(for name in click cloudpickle colorama dask distributed fsspec heapdict jinja2 locket markupsafe msgpack packaging partd \
  psutil sortedcontainers tblib toolz tornado urllib3 yaml zict; do echo "python3-$name"; done)
unpack redis-server redis-tools libjemalloc2 liblzf1 $python
mv "$folder/usr/lib/python3/dist-packages" "$folder/python"
find "$folder/usr/lib" -name 'lib*.so.*' -exec mv {} "$folder/lib" \;
mv "$(find "$folder/usr/bin" -name redis-check-rdb -type f)" "$folder/bin/redis-server"
rm -r "$folder/usr" "$folder/etc" "$folder/lib/systemd"

mv -T "$folder" "$1"
