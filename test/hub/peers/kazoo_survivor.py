"""Holds a lock until it discovers the instance `late`. Meanwhile it waits for another lock, and for an election. The files of a
folder show whose turn it is. Arguments: the servers, and that folder.
"""

import json
import os
import signal
import sys
import threading
from pathlib import Path

from kazoo.client import KazooClient
from kazoo.recipe.lock import Lock


class SharedLock(Lock):
    _NODE_NAME = "-lock-"
    _EXCLUDE_NAMES = ["-lock-"]


class SharedElection(Lock):
    _NODE_NAME = "-latch-"
    _EXCLUDE_NAMES = ["-latch-"]


def take_turn(name, lock):
    with lock:
        os.write(1, f"{name} {Path(folder, name).read_text()}\n".encode())


servers, folder = sys.argv[1:]
retry = {"max_tries": -1, "max_delay": 1}
zk = KazooClient(servers, timeout=120, connection_retry=retry, command_retry=retry)
zk.start(timeout=120)
held = SharedLock(zk, "/held/kazoo")
held.acquire()

instance = {"name": "peers", "id": "kazoo", "address": "127.0.0.1", "port": 2, "serviceType": "DYNAMIC"}
zk.create("/services/peers/kazoo", json.dumps(instance).encode(), ephemeral=True, makepath=True)
found = threading.Event()
zk.ChildrenWatch("/services/peers", lambda ids: found.set() if "late" in ids else None)

for turn in ("lock", SharedLock(zk, "/lock")), ("election", SharedElection(zk, "/election")):
    threading.Thread(target=take_turn, args=turn).start()

found.wait()
Path(folder, "kazoo").write_text("released")
held.release()
signal.pause()
