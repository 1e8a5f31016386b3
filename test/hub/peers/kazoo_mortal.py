"""Keeps the ephemeral znode /alive, also if a busy machine costs it its short session. Argument: the servers."""

import sys
import time

from kazoo.client import KazooClient

zk = KazooClient(sys.argv[1], timeout=4, command_retry={"max_tries": -1, "max_delay": 1})
zk.start(timeout=120)
while True:
    zk.retry(lambda: zk.exists("/alive") or zk.create("/alive", ephemeral=True))
    time.sleep(0.1)
