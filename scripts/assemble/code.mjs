// Chooses the code and the data of the workspaces that an installation needs.

import { readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { CONTAINED, manifestOf, releasedFiles, root, WORKSPACES } from '../workspaces.mjs'
import { replaceSpecifiers, specifierOf, workspaceFile } from './specifiers.mjs'

/**
 * Conclave starts these modules by their paths, so no import leads to them. Keep each path for one more release: a process
 * that runs during an upgrade in place loads them from the new installation.
 */
const STARTED = [
  'client/dist/heartbeat/heartbeat-worker.js',
  'cluster/dist/bundle-node-thread.js',
  'cluster/dist/bundle-task-thread.js',
  'cluster/dist/bundle-watchdog-thread.cjs',
  'host/dist/connect/cron.js',
  'host/dist/lessons/lesson-tasks.js',
  'host/dist/modules/typescript-format.js',
  'host/dist/modules/typescript-loader.js',
  'host/dist/s3/open-s3.js',
  'conclave/dist/program/bin.js',
  'conclave/dist/program/crowd.js',
  'conclave/dist/program/daily.cjs',
  'conclave/dist/program/evaluate.js',
  'conclave/dist/program/guard.js',
  'conclave/dist/program/lesson-instance.js',
  'conclave/dist/program/node-main.js',
  'server/dist/program/bin.cjs',
  'server/dist/program/log-worker.js',
  'server/dist/storage/log-thread/log-worker.js',
  'supervisor/dist/bundle-proxy-thread.js',
]

/** The declarations have the doc comments, and the package has no source maps. */
const NEEDLESS_COMMENT = /^ *\/\*\*(?:(?!\*\/)[^])*\*\/\n|^\/\/# sourceMappingURL=.*\n?/gm

/** Returns the text of each module that `entries` or a program needs, by its path. */
export function codeOf(entries) {
  const files = new Map()
  // The loop also visits the paths that it adds.
  const paths = new Set([...entries, ...STARTED])
  for (const path of paths) {
    const code = readFileSync(join(root, 'packages', path), 'utf8').replace(NEEDLESS_COMMENT, '')
    const follow = specifier => {
      const target = specifier.startsWith('.') ? posix.join(path, '..', specifier) : workspaceFile(specifier)
      if (target === undefined) return specifier
      paths.add(target)
      return specifierOf(target, path)
    }
    files.set(path, replaceSpecifiers(code, follow))
  }
  return files
}

/** Returns the paths of the files that Conclave reads: the dashboard, shell scripts and the certificates for tests. */
export function dataFiles() {
  return WORKSPACES.flatMap(name =>
    releasedFiles(name)
      .filter(file => file.startsWith('dist/page/') || !/^(bin\/|dist\/|src\/|README)/.test(file))
      .map(file => `${name}/${file}`),
  )
}

/** The command line and the gateway read their version here. */
export function manifests() {
  return [...WORKSPACES, ...CONTAINED].map(name => {
    const { version, type, sideEffects } = manifestOf(name)
    return [`${name}/package.json`, `${JSON.stringify({ version, type, sideEffects }, null, 2)}\n`]
  })
}

/**
 * Returns a module for the top of `lib` that names `paths`. Turbopack copies such a file without its imports, so `paths` must be
 * complete. webpack would put the files into its output, if `new URL` named them.
 */
export function tracingHints(paths) {
  return `// Some tools deploy only the files that the code names. Nothing calls this function.
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

export function shippedFiles() {
  const folder = dirname(fileURLToPath(import.meta.url))
  return [
${paths.map(path => `    join(folder, '${path}'),`).join('\n')}
  ]
}
`
}
