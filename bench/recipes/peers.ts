import { findZooKeeper, TestProcess } from '@conclave/testing'
import { existsSync, readdirSync } from 'node:fs'
import { basename, delimiter, dirname, join, resolve } from 'node:path'

/** `scripts/unpack-peers.sh` unpacks Curator and kazoo here. All npm scripts start in the root folder. */
const HOME = resolve('.cache', 'peers')
const JARS = join(HOME, 'lib')

/** These halve the time of a short program. */
const QUICK_START = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-Xshare:auto']

/** Whether programs with Curator and kazoo can run here. */
export function hasPeers(): boolean {
  return existsSync(HOME) && findZooKeeper() !== undefined
}

/** Compiles a Java program that uses Apache Curator or ZooKeeper. Its classes come into the folder. */
export async function compileCurator(source: string, folder: string): Promise<void> {
  const jars = [join(JARS, '*'), ...findZooKeeper()!.classPath.split(delimiter)].flatMap(expand)
  const compiler = jars.find(path => path.includes('eclipse'))!
  const main = 'org.eclipse.jdt.internal.compiler.batch.Main'
  const options = ['-11', '-proc:none', '-nowarn', '-d', folder, '-classpath', jars.join(delimiter), source]
  const compiling = new TestProcess(findZooKeeper()!.java, [
    ...QUICK_START,
    '-cp',
    compiler,
    main,
    ...options,
  ])
  const { code } = await compiling.ended
  if (code !== 0) throw new Error(`${source} does not compile: ${compiling.stderr}`)
}

/** The compiler does not expand `*` in a class path, and does not follow the manifest of Debian's `zookeeper.jar`. */
function expand(entry: string): string[] {
  if (basename(entry) === 'zookeeper.jar') return [entry, join(dirname(entry), 'zookeeper-jute.jar')]
  if (!entry.endsWith('*')) return [entry]
  return readdirSync(dirname(entry)).map(name => join(dirname(entry), name))
}

/** Starts a compiled program. */
export function startCurator(
  program: string,
  folder: string,
  args: readonly string[],
  javaOptions: readonly string[] = QUICK_START,
): TestProcess {
  const { java, classPath } = findZooKeeper()!
  const path = [folder, classPath, join(JARS, '*')].join(delimiter)
  return new TestProcess(java, [...javaOptions, '-cp', path, program, ...args])
}

/** Starts a Python program that can use kazoo. */
export function startKazoo(source: string, args: readonly string[]): TestProcess {
  return new TestProcess('python3', [source, ...args], { env: { PYTHONPATH: join(HOME, 'python') } })
}
