// How long the `full` tests take. `npm test -- --durations` rewrites the table after `npm run test:full`.

import { readFileSync, writeFileSync } from 'node:fs'

const TABLE = new URL('durations.json', import.meta.url)
/** The table omits shorter files. */
const LISTED_SECONDS = 20
/** The mean of the files that the table omits. */
const USUAL_SECONDS = 8
const seconds = JSON.parse(readFileSync(TABLE, 'utf8'))

/** How many `full` files run at once on two cores. A file uses about half a core, because it often waits. */
export const LANES = 3

/** These files keep 10 to 20 processes busy. Beside each other, they starve, and healthy replicas fail their checks. */
const ALONE = [
  'test/cluster/node/faults/faults.',
  'test/deploy/deployments',
  'test/deploy/hub-outage.',
  'test/deploy/three-machines.',
  'test/hub/machine-events.',
  'test/hub/sick-machines/',
]

export const runsAlone = path => ALONE.some(start => path.startsWith(start))
export const secondsOf = path => seconds[path] ?? USUAL_SECONDS

export function writeDurations(passes) {
  const table = { ...seconds, ...Object.fromEntries(passes.map(pass => [pass.path, pass.seconds])) }
  const listed = Object.entries(table).filter(([, value]) => value >= LISTED_SECONDS)
  listed.sort(([a], [b]) => (a < b ? -1 : 1))
  writeFileSync(TABLE, `${JSON.stringify(Object.fromEntries(listed), undefined, 2)}\n`)
}
