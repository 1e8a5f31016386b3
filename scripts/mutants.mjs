// Plants small bugs in the code that keeps and guards tasks, and counts how many the tests find: `npm run test:mutants`.
// Stryker makes the mutants. Its own runner needs the JavaScript API of the compiler, and cannot see which tests cover the
// threads of a node. So this script runs the tests, in a copy of the clone. You can go on working meanwhile.
//
//   --seed 1, --count 200   choose the sample
//   --areas store,backup    draws it only from these areas of `mutants/sample.mjs`
//   --only TEXT             runs only the mutants whose id or file contains the text
//   --tests PATTERN         runs only the test files that match this regular expression
//   --fresh                 also repeats the mutants that an earlier run has found

import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { AREAS, instrument, sampleMutants } from './mutants/sample.mjs'
import { findTests, huntInNewProcesses, huntInProcess } from './mutants/tests.mjs'
import { cache, copyClone, replaceSources } from './mutants/tree.mjs'

const TARGET = 0.85
const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: '1' },
    count: { type: 'string', default: '200' },
    areas: { type: 'string', default: Object.keys(AREAS).join() },
    only: { type: 'string', default: '' },
    tests: { type: 'string', default: '' },
    fresh: { type: 'boolean', default: false },
  },
})
const [seed, count] = ['seed', 'count'].map(name => {
  if (/^\d+$/.test(values[name])) return Number(values[name])
  console.error(`--${name} must be a whole number, not '${values[name]}'`)
  return process.exit(2)
})
const areas = [...new Set(values.areas.split(','))]
if (!areas.every(area => Object.hasOwn(AREAS, area))) {
  console.error(`--areas must list some of ${Object.keys(AREAS).join()}, not '${values.areas}'`)
  process.exit(2)
}

/** The reason why each of these mutants changes nothing that a user can see, by id. */
const equivalent = JSON.parse(readFileSync(new URL('mutants/equivalent.json', import.meta.url), 'utf8'))
const foundPath = join(cache, 'found.json')
/** The test that has found each mutant, by id. */
const found = !values.fresh && existsSync(foundPath) ? JSON.parse(readFileSync(foundPath, 'utf8')) : {}

copyClone()
const sample = await sampleMutants(seed, count, areas)
const isOpen = ({ id }) => found[id] === undefined && equivalent[id] === undefined
const chosen = sample.filter(mutant => isOpen(mutant) && `${mutant.id} ${mutant.file}`.includes(values.only))
const open = new Set(chosen.map(({ id }) => id))
const onFound = (id, test) => {
  found[id] = test
  open.delete(id)
  writeFileSync(foundPath, JSON.stringify(found, null, 2))
  console.log(`found ${describe(chosen.find(mutant => mutant.id === id))}\n    ${test}`)
}
const pattern = new RegExp(values.tests)
if (open.size > 0) {
  replaceSources(await instrument(chosen, areas))
  const { tests, constants } = await findTests('unit', pattern)
  const only = isWanted => tests.map(test => ({ ...test, ids: test.ids.filter(isWanted) }))
  await huntInProcess(
    only(id => !constants.includes(id)),
    open,
    onFound,
  )
  for (const mutant of chosen.filter(isOpen)) console.log(`open ${describe(mutant)}`)
  await huntInNewProcesses(
    'unit',
    only(id => constants.includes(id)),
    open,
    onFound,
  )
}
if (open.size > 0)
  await huntInNewProcesses('system', (await findTests('system', pattern)).tests, open, onFound)

const survivors = sample.filter(isOpen)
const finds = sample.filter(({ id }) => found[id] !== undefined).length
const share = finds / (finds + survivors.length)
console.log(['', ...survivors.map(mutant => `survivor ${describe(mutant)}`)].join('\n'))
console.log(
  `${sample.length} mutants: ${finds} found, ${survivors.length} survive, ` +
    `${sample.length - finds - survivors.length} change no behaviour. The tests find ${(100 * share).toFixed(1)} %.`,
)
if (share < TARGET) process.exitCode = 1

function describe({ id, file, location, original, replacement }) {
  const short = code => code.replaceAll(/\s+/g, ' ').replace(/^(.{70}).+/, '$1…')
  return `${id} ${file}:${location.start.line + 1}  ${short(original)}  ->  ${short(replacement)}`
}
