import { readFileSync } from 'node:fs'
import { shippedFile } from '@conclave/core'
import { DEBIAN_CLASS_PATH } from '@conclave/server'
import { HEAP_GIB, type HeapPlan } from './heap.ts'
import { installScript } from './install-script.ts'
import { PRODUCTION_DATA, productionZooCfg, type EnsembleServer, type ProductionOptions } from './zoo-cfg.ts'

/** The files that make a machine a server of an ensemble, by name. */
export type ProductionFiles = Readonly<
  Record<'zoo.cfg' | 'myid' | 'zookeeper.service' | 'run-server.sh' | 'install.sh', string>
>

/** @internal */
export interface FileOptions extends ProductionOptions {
  /** Default: a heap for one cluster at all its limits. */
  readonly heap?: HeapPlan | undefined
}

/** @internal */
export function productionFiles(
  { id }: EnsembleServer,
  servers: readonly EnsembleServer[],
  options: FileOptions = {},
): ProductionFiles {
  return {
    'zoo.cfg': productionZooCfg(servers, options),
    myid: `${id}\n`,
    'zookeeper.service': unit(id, options.heap),
    'run-server.sh': runScript(),
    'install.sh': installScript(options.canReconfigure === true),
  }
}

export function runScript(): string {
  const locate = (): URL => new URL('../../scripts/run-server.sh', import.meta.url)
  return readFileSync(shippedFile('the files of an ensemble', locate), 'utf8')
}

function unit(id: number, heap: HeapPlan | undefined): string {
  const content =
    heap === undefined ? 'one cluster of Conclave at all its limits' : `${heap.znodesMib} MiB of znodes`
  return `[Unit]
Description=Apache ZooKeeper, server ${id}
After=network-online.target
Wants=network-online.target
# By default, systemd gives up for good after five starts within 10 seconds.
StartLimitIntervalSec=0

[Service]
User=zookeeper
WorkingDirectory=${PRODUCTION_DATA}
# -Xmx: all znodes and the last 500 transactions are in memory. This heap holds ${content}.
# Stay well below the memory of the machine, because a server that swaps loses sessions.
# For znodes above 1 MB, add -Djute.maxbuffer=BYTES here on every server, and to every client.
# -cp: install.sh replaces Debian's jars with those of the release that it installs. Any other class path stays.
ExecStart=/bin/bash /etc/zookeeper/run-server.sh /usr/bin/java ${heap?.javaOptions ?? `-Xmx${HEAP_GIB}g`} -XX:+ExitOnOutOfMemoryError -cp ${DEBIAN_CLASS_PATH} org.apache.zookeeper.server.quorum.QuorumPeerMain /etc/zookeeper/zoo.cfg
Restart=always
RestartSec=1
# Java's exit code after SIGTERM.
SuccessExitStatus=143
LimitNOFILE=65536

[Install]
WantedBy=multi-user.target
`
}
