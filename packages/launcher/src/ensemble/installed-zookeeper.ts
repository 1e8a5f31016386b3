import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { ConclaveError, messageOf, shippedFile, userDataFolder } from '@conclave/core'
import { findZooKeeper, type ZooKeeperInstallation } from '@conclave/server'
import type { Caller } from '../caller.ts'
import { readNpmSettings } from '../download/npm-settings.ts'
import { proxyVariables } from '../download/proxy.ts'
import { installRelease } from './apache/install.ts'
import { RELEASE_FOLDER, ZOOKEEPER_VERSION } from './apache/pinned.ts'
import { isOnPath } from './apache/run-tool.ts'

/** Downloads Debian's packages of Apache ZooKeeper and Java, and unpacks them into a folder. Needs no root. */
function unpackScript(): string {
  const locate = (): URL => new URL('../../scripts/unpack-zookeeper.sh', import.meta.url)
  return fileURLToPath(shippedFile('unpacking Apache ZooKeeper', locate))
}

/**
 * Finds Java and Apache ZooKeeper: in `CONCLAVE_ZOOKEEPER_HOME`, or else the pinned release, the system's package, or
 * Debian's unpacked package. The error says how to install them.
 *
 * @internal
 */
export function installedZooKeeper(env: NodeJS.ProcessEnv = process.env): ZooKeeperInstallation {
  const found = findInstalled(env)
  if (found !== undefined) return found
  const advice =
    chosenHome(env) === undefined
      ? "run 'sudo apt-get install default-jre-headless maven && conclave ensemble install'; on other systems, " +
        "install Java 11 or newer and Maven, and run 'conclave ensemble install'"
      : "run 'sudo apt-get install default-jre-headless'; on other systems, install Java 11 or newer"
  throw new ConclaveError(`Apache ZooKeeper or Java is missing: on Debian and Ubuntu, ${advice}`, {
    code: 'NO_ZOOKEEPER',
  })
}

/**
 * Makes sure that Apache ZooKeeper is there. If it is not, Maven fetches the pinned release into a folder of this user.
 * Without Maven, Debian's packages take its place.
 *
 * @internal
 */
export async function provideZooKeeper(caller: Caller): Promise<void> {
  const { signal, tell } = caller
  const { env } = process
  if (findInstalled(env) === undefined && isOnPath('mvn')) {
    await installRelease(userDataFolder(env), undefined, caller).catch((error: Error) => {
      signal.throwIfAborted()
      tell(error.message)
    })
  }
  if (findInstalled(env) === undefined && isOnPath('apt-get') && isOnPath('dpkg-deb')) {
    const folder = unpackedFolder(env)
    tell(`Apache ZooKeeper or Java is missing: unpacking Debian's packages into ${folder}.`)
    const problem = await unpack(folder, env).catch(messageOf)
    signal.throwIfAborted()
    if (problem !== undefined) tell(`Debian's packages could not be unpacked: ${problem}`)
  }
  installedZooKeeper(env)
  if (chosenHome(env) !== undefined) return
  tell(
    `Debian's ZooKeeper may be old enough to lose writes: 'conclave ensemble install' provides ${ZOOKEEPER_VERSION}.`,
  )
}

function chosenHome(env: NodeJS.ProcessEnv): string | undefined {
  return env.CONCLAVE_ZOOKEEPER_HOME || ifPresent(() => join(userDataFolder(env), RELEASE_FOLDER))
}

/** The user of a container may have no home. */
function ifPresent(locate: () => string): string | undefined {
  try {
    return existsSync(locate()) ? locate() : undefined
  } catch {
    return undefined
  }
}

function findInstalled(env: NodeJS.ProcessEnv): ZooKeeperInstallation | undefined {
  const home = chosenHome(env)
  const found = findZooKeeper({ ...env, CONCLAVE_ZOOKEEPER_HOME: home })
  const unpacked = ifPresent(() => unpackedFolder(env))
  if (found !== undefined || unpacked === undefined) return found
  return findZooKeeper({ ...env, CONCLAVE_ZOOKEEPER_HOME: home ?? unpacked, JAVA_HOME: unpacked })
}

function unpackedFolder(env: NodeJS.ProcessEnv): string {
  return join(userDataFolder(env), 'zookeeper')
}

/**
 * Resolves to the reason of a failure. Ctrl-C on the terminal also reaches the script, which then removes what it has
 * downloaded.
 */
async function unpack(folder: string, env: NodeJS.ProcessEnv): Promise<string | undefined> {
  const script = spawn('sh', [unpackScript(), folder], {
    env: { ...proxyVariables(readNpmSettings(env, process.cwd()), env), ...env, LC_ALL: 'C' },
    stdio: ['ignore', 'ignore', 'pipe'],
  })
  const [errors] = await Promise.all([text(script.stderr), once(script, 'close')])
  if (script.exitCode === 0) return undefined
  // apt only warns when it cannot fetch its lists, and then fails because it knows no package.
  return /^(?:W: (?=Failed to fetch)|E: )(.*)/m.exec(errors)?.[1] ?? errors.trim().split('\n').at(-1)
}
