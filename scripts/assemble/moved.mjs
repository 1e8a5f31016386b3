// A process that runs during an upgrade in place loads further modules by the paths of its own release. Forwarders keep
// those paths valid. Each path is relative to `packages` or `lib`.

import { specifierOf } from './specifiers.mjs'

/** Today's module for each path in the `dist` of `conclave` 0.9.0. */
export const MOVED_MODULES = {
  'api/cron.js': 'host/dist/connect/cron.js',
  'api/modules/typescript-loader.js': 'host/dist/modules/typescript-loader.js',
  'lessons/lesson-tasks.js': 'host/dist/lessons/lesson-tasks.js',
  's3/open-s3.js': 'host/dist/s3/open-s3.js',
}

/** These have moved only in the variant on parts, whose `dist` lies at the top of the package in 0.9.0. */
export const MOVED_PROGRAMS = Object.fromEntries(
  ['crowd', 'evaluate', 'guard', 'lesson-instance', 'node-main'].map(name => [
    `program/${name}.js`,
    `conclave/dist/program/${name}.js`,
  ]),
)

/** Returns the path and the text of each forwarder. `dist` has the old paths, and `lib` has their targets. */
export function forwardersOf(moved, dist, lib = '.') {
  return Object.entries(moved).map(([old, target]) => {
    const path = `${dist}/${old}`
    return [path, `export * from '${specifierOf(`${lib}/${target}`, path)}'\n`]
  })
}
