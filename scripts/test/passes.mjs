// Remembers in `.cache/passes` what has passed on exactly this code, so that `npm run test:full` can resume.

import { createHash } from 'node:crypto'
import { appendFileSync, existsSync, lstatSync, mkdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { root } from '../workspaces.mjs'
import { projectFiles } from './changes.mjs'

export const isCi = !['', 'false', undefined].includes(process.env.CI)
const digests = new Map()

/** Returns a hash of all files that git does not ignore, or nothing outside a repository. Tests also read the documents. */
export function codeOf(folder = root) {
  const lines = projectFiles(folder).flatMap(path => {
    const found = lstatSync(join(folder, path), { throwIfNoEntry: false })
    if (!found?.isFile()) return []
    const key = `${folder}/${path} ${found.ctimeMs} ${found.size}`
    if (!digests.has(key)) digests.set(key, hashOf(readFileSync(join(folder, path))))
    return `${path} ${digests.get(key)}`
  })
  return lines.length === 0 ? undefined : hashOf(lines.sort().join('\n'))
}

const hashOf = data => createHash('sha256').update(data).digest('hex')

/** The passes of one stage. Another Node.js, or other `CONCLAVE_` variables such as the seed, start a new record. */
export function passesOf(stage, { code, settings, folder = root }) {
  const file = join(folder, '.cache/passes', hashOf(JSON.stringify([stage, code, settings, process.version])))
  return {
    read() {
      if (isCi || !existsSync(file)) return []
      // A killed run may leave half a line.
      const entries = (readFileSync(file, 'utf8').match(/^\{.*\}$/gm) ?? []).map(line => JSON.parse(line))
      return [...new Map(entries.map(entry => [entry.path, entry])).values()].filter(
        entry => !entry.isRevoked,
      )
    },
    /** Ignores the entry if the code has changed during the run. */
    write(entry) {
      if (code === undefined || (!entry.isRevoked && codeOf(folder) !== code)) return
      mkdirSync(dirname(file), { recursive: true })
      appendFileSync(file, `\n${JSON.stringify(entry)}`)
    },
    toJSON: () => [stage, { code, settings, folder }],
  }
}
