import { cpSync, existsSync, readdirSync, readFileSync, renameSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { codeOf, UsageError } from '@conclave/core'
import { installScript } from '../install-script.ts'
import { runScript } from '../production-files.ts'
import { RELEASE_FOLDER, ZOOKEEPER_VERSION } from './pinned.ts'

/** The hosts in a folder of `ensemble init`. Throws `UsageError` if it has none. @internal */
export function hostsIn(folder: string): readonly string[] {
  const names = existsSync(folder) && statSync(folder).isDirectory() ? readdirSync(folder) : []
  const hosts = names.filter(name => existsSync(join(folder, name, 'install.sh')))
  if (hosts.length > 0) return hosts.sort()
  throw new UsageError(`${folder} has no folder of a host: name the folder of 'conclave ensemble init'`)
}

/** Adds a release to the folder of a host, with scripts that install it. The settings, the unit and the keys stay. @internal */
export function addRelease(folder: string, release: string): void {
  try {
    const canReconfigure = /^\s*reconfigEnabled\s*=\s*true/m.test(
      readFileSync(join(folder, 'zoo.cfg'), 'utf8'),
    )
    cpSync(release, join(folder, RELEASE_FOLDER), { recursive: true })
    replaceScript(join(folder, 'run-server.sh'), runScript())
    replaceScript(join(folder, 'install.sh'), installScript(canReconfigure))
  } catch (error) {
    const { path = folder } = error as NodeJS.ErrnoException
    throw new UsageError(`cannot upgrade ${path} (${codeOf(error)})`, error)
  }
}

/** The old script stays, because the operator may have edited it. */
function replaceScript(path: string, text: string): void {
  if (existsSync(path) && readFileSync(path, 'utf8') !== text) {
    renameSync(path, `${path}.before-${ZOOKEEPER_VERSION}`)
  }
  writeFileSync(path, text)
}
