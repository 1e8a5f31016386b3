import { copyFileSync, existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join, posix } from 'node:path'
import { messageOf, UsageError } from '@conclave/core'
import type { Caller } from '../../caller.ts'
import { readNpmSettings } from '../../download/npm-settings.ts'
import { proxyFor, proxyVariables } from '../../download/proxy.ts'
import { findDamagedFile } from './checksums.ts'
import { isUrl, load, shown } from './load.ts'
import {
  CHECKSUMS_FILE,
  JARS_PACKAGE,
  MAVEN_ARGUMENTS,
  mavenProject,
  pinnedChecksums,
  RELEASE_ARCHIVE,
  RELEASE_FOLDER,
  repositoryPaths,
  ZOOKEEPER_VERSION,
} from './pinned.ts'
import { installationError, isOnPath, runTool } from './run-tool.ts'

/** Maven's wrapper reads the same variable. */
const MIRROR_VARIABLE = 'MVNW_REPOURL'

interface Source {
  /** Completes "Fetching Apache ZooKeeper …". */
  readonly name: string
  /** What to do about a jar with a wrong checksum. */
  readonly remedy: string
  fetch(folder: string, signal: AbortSignal): Promise<void>
}

const MAVEN: Source = {
  name: 'with Maven',
  remedy: "check the mirror, and Maven's local repository",
  async fetch(folder, signal) {
    await runTool('mvn', MAVEN_ARGUMENTS, { cwd: folder, signal })
  },
}

/** Whether this machine has the package of the jars or Maven, or names a mirror. @internal */
export function canFetchJars(): boolean {
  return installedPackage() !== undefined || Boolean(process.env[MIRROR_VARIABLE]) || isOnPath('mvn')
}

/** Puts the pinned jars into `lib` below `folder`, from the first source that has them. */
export async function fetchJars(folder: string, { signal, tell }: Caller): Promise<void> {
  writeFileSync(join(folder, CHECKSUMS_FILE), pinnedChecksums())
  writeFileSync(join(folder, 'pom.xml'), mavenProject())
  let problem: string | undefined
  for await (const source of sourcesOf(folder, signal)) {
    if (problem !== undefined) tell(problem)
    tell(`Fetching Apache ZooKeeper ${ZOOKEEPER_VERSION} ${source.name}.`)
    problem = await problemOf(source, folder, signal)
    if (problem === undefined) return
  }
  if (!process.env[MIRROR_VARIABLE])
    tell(`Without Maven, set ${MIRROR_VARIABLE} to the URL of Maven Central or a mirror.`)
  tell(
    `Without a network, install the tarball ${JARS_PACKAGE} beside Conclave. Or get Apache's archive and its checksum, and run: conclave ensemble install --from ${RELEASE_ARCHIVE}`,
  )
  throw installationError(problem ?? "Maven is missing: run 'sudo apt-get install maven'")
}

async function problemOf(source: Source, folder: string, signal: AbortSignal): Promise<string | undefined> {
  rmSync(join(folder, 'lib'), { recursive: true, force: true })
  try {
    await source.fetch(folder, signal)
  } catch (error) {
    signal.throwIfAborted()
    return messageOf(error)
  }
  const damaged = findDamagedFile(folder)
  return damaged && `${damaged} does not match its pinned SHA-256: ${source.remedy}`
}

async function* sourcesOf(folder: string, signal: AbortSignal): AsyncIterable<Source> {
  const installed = installedPackage()
  if (installed !== undefined) yield installed
  yield* await repositoriesOf(process.env, folder, signal)
}

/** Finds the jars in each `node_modules` that Node.js would search. It runs no code of that package. */
function installedPackage(): Source | undefined {
  const jars = createRequire(import.meta.url)
    .resolve.paths(JARS_PACKAGE)
    ?.map(modules => join(modules, JARS_PACKAGE, RELEASE_FOLDER, 'lib'))
    .find(existsSync)
  if (jars === undefined) return undefined
  return {
    name: `from the package ${JARS_PACKAGE}`,
    remedy: `install the tarball ${JARS_PACKAGE} of this version of Conclave again`,
    async fetch(folder) {
      mkdirSync(join(folder, 'lib'))
      // Copy only the pinned names, because no checksum would cover another jar.
      for (const name of repositoryPaths().map(path => posix.basename(path)))
        copyFileSync(join(jars, name), join(folder, 'lib', name))
    },
  }
}

/** Maven knows the user's mirrors. But it ignores npm's proxy, and would wait in vain for a direct connection. */
async function repositoriesOf(
  env: NodeJS.ProcessEnv,
  folder: string,
  signal: AbortSignal,
): Promise<readonly Source[]> {
  if (!env[MIRROR_VARIABLE]) {
    if (!isOnPath('mvn', env)) return []
    const known = hasAnyProxy(env) ? await repositoryOfMaven(folder, signal) : undefined
    return known !== undefined && hasProxy(new URL(known), env) ? [repositoryAt(known), MAVEN] : [MAVEN]
  }
  const url = env[MIRROR_VARIABLE].replace(/\/+$/, '')
  if (!isUrl(url) || !URL.canParse(url))
    throw new UsageError(`${MIRROR_VARIABLE} must be a URL such as https://mirror.example.com/maven2`)
  if (!isOnPath('mvn', env)) return [repositoryAt(url)]
  return hasProxy(new URL(url), env) ? [repositoryAt(url), MAVEN] : [MAVEN, repositoryAt(url)]
}

/** Maven's debug output names its first repository, with the user's mirrors applied. This run needs no network. */
async function repositoryOfMaven(folder: string, signal: AbortSignal): Promise<string | undefined> {
  const args = ['--batch-mode', '--offline', '--debug', 'validate']
  const output = await runTool('mvn', args, { cwd: folder, signal }).catch(() => '')
  signal.throwIfAborted()
  const url = /Repositories \(dependencies\): \[\S+ \((https?:[^\s,]+?)\/?,/.exec(output)?.[1]
  return url !== undefined && URL.canParse(url) ? url : undefined
}

function hasAnyProxy(env: NodeJS.ProcessEnv): boolean {
  try {
    return proxyVariables(readNpmSettings(env, process.cwd()), env)['http_proxy'] !== undefined
  } catch {
    return false
  }
}

function hasProxy(url: URL, env: NodeJS.ProcessEnv): boolean {
  try {
    return proxyFor(url, readNpmSettings(env, process.cwd()), env) !== undefined
  } catch {
    // Maven may work despite a wrong setting. Otherwise the download reports that setting.
    return false
  }
}

function repositoryAt(url: string): Source {
  return {
    name: `from ${shown(url)}`,
    remedy: MAVEN.remedy,
    async fetch(folder, signal) {
      mkdirSync(join(folder, 'lib'))
      for (const path of repositoryPaths()) {
        const jar = await load(
          `${url}/${path}`,
          signal,
          `name a mirror of Maven Central in ${MIRROR_VARIABLE}`,
        )
        writeFileSync(join(folder, 'lib', posix.basename(path)), jar)
      }
    },
  }
}
