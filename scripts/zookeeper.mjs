// Installs the two releases of Apache ZooKeeper that tests and benchmarks run. `needs.mjs` decides when.

import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, realpathSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { root } from './workspaces.mjs'

/** Debian's ZooKeeper, which existing ensembles have, with its own Java. */
export const debianZooKeeper = join(root, '.cache', 'zookeeper')

/** The pinned release. The tests prefer it. */
export const currentZooKeeper = join(root, '.cache', 'programs', 'zookeeper-3.9.6')

/** A local Maven repository from which a machine without internet can install the pinned release. */
export const mavenRepository = `${currentZooKeeper}-maven`

export async function fillMavenRepository() {
  const { MAVEN_ARGUMENTS, mavenProject } =
    await import('../packages/launcher/dist/ensemble/apache/pinned.js')
  const draft = `${mavenRepository}.draft`
  const repository = join(draft, 'repository')
  rmSync(draft, { recursive: true, force: true })
  mkdirSync(draft, { recursive: true })
  writeFileSync(join(draft, 'pom.xml'), mavenProject())
  execFileSync('mvn', [`-Dmaven.repo.local=${repository}`, ...MAVEN_ARGUMENTS], {
    cwd: draft,
    stdio: 'inherit',
  })
  // These files tie each artifact to this machine's mirror.
  for (const file of readdirSync(repository, { recursive: true }))
    if (file.endsWith('_remote.repositories')) rmSync(join(repository, file))
  renameSync(repository, mavenRepository)
  rmSync(draft, { recursive: true })
}

export async function unpackDebianZooKeeper() {
  execFileSync(join(root, 'packages/launcher/scripts/unpack-zookeeper.sh'), [debianZooKeeper], {
    stdio: 'inherit',
  })
  await archiveClasses(debianZooKeeper)
}

export async function fetchCurrentZooKeeper() {
  const conclave = join(root, 'packages/conclave/bin/conclave.js')
  execFileSync(process.execPath, [conclave, 'ensemble', 'install', '--out', dirname(currentZooKeeper)], {
    stdio: 'inherit',
  })
  const { findZooKeeper } = await import('@conclave/testing')
  // The containers of the tests see /usr, but no other place of Java.
  const java = existsSync('/usr/bin/java')
    ? '/usr/bin/java'
    : findZooKeeper({ ...process.env, CONCLAVE_ZOOKEEPER_HOME: currentZooKeeper }).java
  const script = `#!/bin/sh
archive=\${0%/*}/../classes.jsa
[ ! -f "$archive" ] || set -- -XX:SharedArchiveFile="$archive" "$@"
exec '${realpathSync(java)}' "$@"
`
  mkdirSync(join(currentZooKeeper, 'bin'), { recursive: true })
  writeFileSync(join(currentZooKeeper, 'bin', 'java'), script, { mode: 0o755 })
  await archiveClasses(currentZooKeeper)
}

/** With an archive of the loaded classes, each start of the server costs a third less processor time. */
async function archiveClasses(folder) {
  const { ApacheZooKeeper, findZooKeeper } = await import('@conclave/testing')
  process.env.CONCLAVE_ZOOKEEPER_HOME = folder
  const list = join(folder, 'classes.txt')
  const server = await ApacheZooKeeper.start({ javaOptions: [`-XX:DumpLoadedClassList=${list}`] })
  await server.close()
  const { java, classPath } = findZooKeeper()
  const options = ['-XX:+UseSerialGC', `-XX:SharedClassListFile=${list}`, '-cp', classPath]
  spawnSync(java, ['-Xshare:dump', `-XX:SharedArchiveFile=${join(folder, 'classes.jsa')}`, ...options])
}
