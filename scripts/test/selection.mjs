// Chooses the `full` files of a CI run. The same history and seed give the same choice on every machine.

import { createHash } from 'node:crypto'
import { AREAS, areasOf } from './areas.mjs'
import { LANES, runsAlone, secondsOf } from './durations.mjs'

const CHANGED_SECONDS = 15 * 60
const OTHER_SECONDS = 5 * 60

/** Returns the files in the areas of the changed paths. */
export function filesOfChange(files, changed) {
  const areas = new Set(changed.flatMap(areasOf))
  return files.filter(path => areas.has(areasOf(path)[0]))
}

/** `changes` has the paths of each commit, newest first. A commit's own test files come before the rest of its areas. */
export function select(files, changes, seed, durationOf = secondsOf) {
  const hashOf = path => createHash('sha256').update(`${seed} ${path}`).digest().readUInt32BE()
  const shuffled = files.toSorted((a, b) => hashOf(a) - hashOf(b))
  const chosen = new Set()
  let spent = 0
  const fill = (paths, limit) => {
    for (const path of paths) {
      const cost = durationOf(path) / (runsAlone(path) ? 1 : LANES)
      if (chosen.has(path) || spent + cost > limit || durationOf(path) > limit) continue
      chosen.add(path)
      spent += cost
    }
  }
  for (const paths of changes) {
    const edited = shuffled.filter(path => paths.includes(path))
    fill([...edited, ...filesOfChange(shuffled, paths)], CHANGED_SECONDS)
  }
  fill(shuffled, CHANGED_SECONDS + OTHER_SECONDS)
  return files.filter(path => chosen.has(path))
}

/** Returns one line for each area, with the files that the run leaves out. */
export function describeSelection(files, chosen) {
  return Object.keys(AREAS).flatMap(area => {
    const all = files.filter(path => areasOf(path)[0] === area)
    if (all.length === 0) return []
    const left = all.filter(path => !chosen.includes(path)).map(path => path.replace(/\.test\.ts$/, ''))
    const count = `${area}: ${all.length - left.length} of ${all.length} files`
    return left.length === 0 ? count : `${count}; left out: ${left.join(' ')}`
  })
}
