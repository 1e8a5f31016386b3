// Chooses mutants with Stryker's instrumenter, and puts each behind a switch.

import { createHash } from 'node:crypto'
import { readdirSync, readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { guardLoops } from './guard-loops.mjs'
import { install, tree } from './tree.mjs'

/** The folders and files of each area, below `packages`. */
export const AREAS = {
  queues: ['cluster/src/queues'],
  dispatch: ['cluster/src/dispatch', 'cluster/src/base/tasks/tenure.ts'],
  permit: ['cluster/src/run/permit'],
  steps: ['cluster/src/run/steps'],
  handlers: ['cluster/src/node/handlers'],
  store: ['cluster/src/storage/store'],
  backup: ['cluster/src/operations/backup'],
  supervisor: ['replica', 'rollout', 'release', 'supervisor']
    .map(name => `${name}-machine`)
    .concat('replacement', 'repairs', 'leader-trial')
    .map(name => `supervisor/src/machines/${name}.ts`),
  access: ['core/src/platform/access', 'gateway/src/http/access.ts', 'gateway/src/http/scopes.ts'],
}
/** It has no mutants, but its loop must end with a failed run. Otherwise each such run costs a new process. */
const POLLING = 'packages/testing/src/eventually.ts'
const STRYKER = '@stryker-mutator/instrumenter'
/** The last version that runs on Node.js 20. */
const VERSION = '9.6.1'

/** Replaces Stryker's helpers. Threads and child processes inherit the environment, so both also work there. */
const HELPERS = `
import { appendFileSync as appendCoverage } from 'node:fs'
var coverageFile = process.env.CONCLAVE_COVERAGE
var covered = new Set()
globalThis.mutants ??= { active: new Set(process.env.CONCLAVE_MUTANTS?.split(',')) }
function isActiveMutant(number) {
  return globalThis.mutants.active.has(mutantIds[number])
}
function coverMutants(...numbers) {
  if (coverageFile === undefined) return
  for (const number of numbers) {
    if (mutantIds[number] === undefined) continue
    const line = mutantIds[number] + '\\t' + process.env.CONCLAVE_TEST + '\\n'
    if (covered.size !== covered.add(line).size) appendCoverage(coverageFile, line)
  }
}
`

/** A mutant keeps its id and its rank when other code changes, or its file moves. So a sample changes only as much as the code. */
export async function sampleMutants(seed, count, areas) {
  const files = sourceNames(areas).map(name => ({ name, content: read(name), mutate: true }))
  const linesOf = new Map(files.map(({ name, content }) => [name, content.split('\n')]))
  const repeats = new Map()
  const mutants = (await stryker(files)).mutants.map(({ fileName: name, location, replacement }) => {
    const { start, end } = location
    const lines = linesOf.get(name).slice(start.line, end.line + 1)
    const text = lines.join('\n')
    const original = text.slice(start.column, text.length - lines.at(-1).length + end.column)
    const file = name.slice('packages/'.length)
    const what = [basename(file), lines[0].trim(), original, replacement].join('\n')
    repeats.set(what, (repeats.get(what) ?? 0) + 1)
    const id = hash(`${what}\n${repeats.get(what)}`)
    return { id, rank: hash(`${seed} ${id}`), name, file, location, original, replacement }
  })
  console.error(`Choosing ${count} of ${mutants.length} mutants ...`)
  return mutants.sort((a, b) => (a.rank < b.rank ? -1 : 1)).slice(0, count)
}

/** Returns the sources with these mutants. The variable `CONCLAVE_MUTANTS` lists those that are switched on. */
export async function instrument(mutants, areas) {
  const placeOf = (name, { location, replacement }) => JSON.stringify([name, location, replacement])
  const ids = new Map(mutants.map(mutant => [placeOf(mutant.name, mutant), mutant.id]))
  const result = await stryker(
    [...sourceNames(areas), POLLING].map(name => ({
      name,
      content: read(name),
      mutate: mutants.filter(mutant => mutant.name === name).map(({ location }) => location),
    })),
  )
  return result.files.map(({ name, content }) => {
    const own = result.mutants.filter(({ fileName }) => fileName === name)
    const byNumber = Object.fromEntries(own.map(mutant => [mutant.id, ids.get(placeOf(name, mutant))]))
    const switched = guardLoops(install(STRYKER, VERSION), content)
      .replaceAll(/stryMutAct_\w+\("/g, 'isActiveMutant("')
      .replaceAll(/stryCov_\w+\("/g, 'coverMutants("')
    return { name, content: `var mutantIds = ${JSON.stringify(byNumber)}${HELPERS}${switched}` }
  })
}

function sourceNames(areas) {
  return areas
    .flatMap(area => AREAS[area])
    .flatMap(path =>
      path.endsWith('.ts')
        ? `packages/${path}`
        : readdirSync(join(tree, 'packages', path), { recursive: true, encoding: 'utf8' })
            .filter(name => name.endsWith('.ts'))
            .map(name => `packages/${path}/${name}`),
    )
}

async function stryker(files) {
  const folder = install(STRYKER, VERSION)
  const { Instrumenter } = await import(pathToFileURL(join(folder, 'dist', 'src', 'index.js')).href)
  const logger = { debug() {}, info() {}, warn: console.error, isDebugEnabled: () => false }
  return new Instrumenter(logger).instrument(files, { plugins: null, excludedMutations: [], ignorers: [] })
}

function read(name) {
  return readFileSync(join(tree, name), 'utf8')
}

function hash(text) {
  return createHash('sha256').update(text).digest('hex').slice(0, 8)
}
