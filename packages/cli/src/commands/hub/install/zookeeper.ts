import { spawnSync } from 'node:child_process'
import { chmodSync, existsSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { UsageError } from '@conclave/core'
import {
  canFetchJars,
  installRelease,
  JARS_PACKAGE,
  makeTreeReadable,
  RELEASE_FOLDER,
} from '@conclave/launcher/apache'
import { interruptSignal } from '../../../interrupt.ts'
import { UNIT_PATH } from '../../../systemd/install-unit.ts'
import { say } from '../../../terminal/output.ts'
import type { Variables } from '../options.ts'
import { ENV_FILE } from './hub-unit.ts'

const PARENT = '/opt/conclave'
const MIN_JAVA_VERSION = 11

/** The folder of the unit's Apache ZooKeeper: the pinned release, unless the operator has chosen another. */
export function zooKeeperHomeOf(variables: Variables): string {
  const home = variables['CONCLAVE_ZOOKEEPER_HOME']
  return home && !home.startsWith(`${PARENT}/zookeeper-`) ? home : join(PARENT, RELEASE_FOLDER)
}

/** Throws `UsageError` if the unit would find no usable Java, or if this machine cannot get ZooKeeper. */
export function checkZooKeeper(variables: Variables): void {
  const home = zooKeeperHomeOf(variables)
  const folders = [home, variables['JAVA_HOME']].flatMap(each => (each ? join(each, 'bin') : []))
  const java = [...folders, ...UNIT_PATH].map(folder => join(folder, 'java')).find(existsSync)
  const advice = `run 'apt-get install default-jre-headless', or set JAVA_HOME in ${ENV_FILE}`
  if (java === undefined) throw new UsageError(`three hubs need Java, which this machine lacks: ${advice}`)
  const [, version] =
    /version "(?:1\.)?(\d+)/.exec(spawnSync(java, ['-version'], { encoding: 'utf8' }).stderr ?? '') ?? []
  if (!(Number(version) >= MIN_JAVA_VERSION))
    throw new UsageError(
      `three hubs need Java ${MIN_JAVA_VERSION} or newer, but ${java} ${version ? `is Java ${version}` : 'does not run'}: ${advice}`,
    )
  if (existsSync(home)) return
  if (home !== zooKeeperHomeOf({}))
    throw new UsageError(`CONCLAVE_ZOOKEEPER_HOME names ${home}, which does not exist`)
  if (!canFetchJars())
    throw new UsageError(
      `fetching Apache ZooKeeper needs Maven, which this machine lacks: run 'apt-get install maven', or install the tarball ${JARS_PACKAGE} beside Conclave with 'npm install -g'`,
    )
}

/** Installs the pinned release, or verifies its checksums. */
export async function provideZooKeeper(variables: Variables): Promise<void> {
  if (zooKeeperHomeOf(variables) !== zooKeeperHomeOf({})) return
  const folder = await installRelease(PARENT, undefined, { signal: interruptSignal(), tell: say })
  // An operator may have created these folders under a strict umask.
  makeTreeReadable(folder)
  const { mode } = statSync(PARENT)
  if ((mode & 0o111) !== 0o111) chmodSync(PARENT, mode | 0o111)
}
