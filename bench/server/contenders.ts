import { basename } from 'node:path'
import type { Endpoint } from '@conclave/core'
import { ApacheZooKeeper, EmbeddedServerProcess } from '@conclave/testing'
import { findBuild, importFrom } from '../cluster/builds.js'

/**
 * `ApacheZooKeeper` starts quickly, but these options make it fast: all compilers, Java's usual collector on
 * servers, and the heap of `zkServer.sh`.
 */
export const JAVA_OPTIONS = ['-XX:TieredStopAtLevel=4', '-XX:-UseSerialGC', '-XX:+UseG1GC', '-Xmx1000m']

/** A server in its own process. Its data folder is kept. */
export interface RunningServer {
  readonly dataDir: string
  readonly endpoint: Endpoint
  readonly pid: number
  stop(): Promise<void>
  restart(): Promise<void>
  close(): Promise<void>
}

export interface Contender {
  readonly name: string
  start(dataDir: string): Promise<RunningServer>
}

/** Node.js reads extra certificates at each start, which takes longer than the start of the server. */
const ENVIRONMENT = { NODE_EXTRA_CA_CERTS: '' }

export const CONTENDERS: readonly Contender[] = [
  { name: 'embedded', start: dataDir => EmbeddedServerProcess.start({ dataDir, env: ENVIRONMENT }) },
  { name: 'apache', start: dataDir => ApacheZooKeeper.start({ dataDir, javaOptions: JAVA_OPTIONS }) },
]

/** The embedded server of another build. `source` is the version of a release, or the folder of a built checkout. */
export function embeddedOf(source: string): Contender {
  return {
    name: basename(source),
    async start(dataDir) {
      const testing = await importFrom(await findBuild(source), 'testing')
      return testing.EmbeddedServerProcess.start({ dataDir, env: ENVIRONMENT })
    },
  }
}
