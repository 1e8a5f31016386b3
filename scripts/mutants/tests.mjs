// Finds the tests that cover each mutant, and runs them.

import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { search } from './search.mjs'
import { tree } from './tree.mjs'
import { vitest, WORKERS } from './vitest.mjs'

const FOLDERS = {
  unit: ['packages/cluster/test', 'packages/core/test/access', 'packages/gateway/test'],
  system: ['test'],
}
/** The tests of an area, by their paths. Other tests of the cluster count if they use queues. */
const OF_AREA =
  /queue|test\/agent\/|supervisor\/test\/machines|dispatch|permit|lease|pauses|tenure|absent|precedence|interruptions|backup|handlers|\/store\b|\/access[/.]|block-watch|port-calls|work-options|gateway\/(scopes|other-users|tls)/
const USES_QUEUES = /\.queues?\b|\/queues\/|\/steps\/|\/model\/|durable: true/
/** The unit tests run in rounds, up to these CPU times. So the slow tests get only the mutants that the fast tests miss. */
const ROUNDS_MS = [100, 400, 1_500, Infinity]

/** Runs the tests once. Returns those that pass, with the `ids` of the mutants that each covers. */
export async function findTests(project, pattern) {
  const files = FOLDERS[project]
    .flatMap(folder =>
      readdirSync(join(tree, folder), { recursive: true, encoding: 'utf8' }).map(name => `${folder}/${name}`),
    )
    .filter(file => pattern.test(file) && isCandidate(file))
  if (files.length === 0) return { tests: [], constants: [] }
  console.error(`Running ${files.length} files of ${project} tests, to see what they cover ...`)
  const results = await vitest(project, files, { env: { CONCLAVE_COVERAGE: write('coverage.txt', '') } })
  if (results === undefined) throw new Error(`vitest could not run the ${project} tests in ${tree}`)
  for (const { title, status } of results)
    if (status === 'failed') console.error(`This fails without a mutant, so it does not count: ${title}`)
  const hits = read('coverage.txt')
    .split('\n')
    .map(line => line.split('\t'))
  const idsOf = titles => [...new Set(hits.filter(([, title]) => titles.includes(title)).map(([id]) => id))]
  // Unit tests share their modules, so code that runs while a module loads concerns all of them.
  const constants = project === 'unit' ? idsOf(files) : []
  const tests = results
    .filter(({ status }) => status === 'passed')
    .map(test => ({ ...test, ids: [...new Set([...idsOf([test.file, test.title]), ...constants])] }))
  return { tests, constants }
}

/** Switches mutants on and off in a running process. `open` has the ids that no test has found yet. */
export async function huntInProcess(tests, open, onFound) {
  const env = { CONCLAVE_JOURNAL: write('journal.txt', ''), CONCLAVE_TEST_TIMEOUT_MS: String(2 ** 31 - 1) }
  for (const [round, maxMs] of ROUNDS_MS.entries()) {
    const own = tests.filter(
      ({ ids, cpuMs }) =>
        ids.some(id => open.has(id)) && cpuMs <= maxMs && cpuMs > (ROUNDS_MS[round - 1] ?? -1),
    )
    const plan = own.map(({ title, ids, cpuMs }) => [title, { ids: ids.filter(id => open.has(id)), cpuMs }])
    env.CONCLAVE_MUTANT_PLAN = write('plan.json', JSON.stringify(Object.fromEntries(plan)))
    for (let left = own; left.length > 0;) {
      const before = read('journal.txt')
      await vitest('unit', filesOf(left), { env })
      if (read('journal.txt') === before) throw new Error(`vitest does not run ${left[0].title}`)
      const journal = new Map(read('journal.txt').trim().split('\n').map(JSON.parse))
      for (const id of open) if (journal.has(id)) onFound(id, journal.get(id))
      left = left.filter(({ title }) => !journal.has(title))
    }
  }
}

/** Starts vitest for each run. System tests need that, and so do mutants of constants. */
export async function huntInNewProcesses(project, tests, open, onFound) {
  const files = filesOf(tests)
  const batches = project === 'unit' ? [tests] : files.map(file => tests.filter(test => test.file === file))
  const openOf = list => [...new Set(list.flatMap(({ ids }) => ids))].filter(id => open.has(id))
  const run = (list, group) => {
    // Only a mutant that hangs reaches these limits.
    const testMs = Math.ceil(15_000 + 4 * Math.max(...list.map(({ ms }) => ms)))
    const env = { CONCLAVE_MUTANTS: group.join(), CONCLAVE_TEST_TIMEOUT_MS: String(testMs) }
    const limitMs = list.reduce((sum, { ms }) => sum + 4 * ms, 30_000 + 3 * testMs)
    return vitest(project, filesOf(list), { names: list.map(({ name }) => name), env, limitMs })
  }
  const hasFailed = results => results?.some(({ status }) => status === 'failed') ?? true
  const work = async () => {
    for (let left; (left = batches.shift()) !== undefined;)
      while ((left = left.filter(test => openOf([test]).length > 0)).length > 0) {
        const results = await run(left, openOf(left))
        if (!hasFailed(results)) break
        const statusOf = ({ title }) => results?.find(result => result.title === title)?.status
        left = left.filter(test => statusOf(test) !== 'passed')
        const test = left.find(each => statusOf(each) === 'failed') ?? left[0]
        if (test === undefined) break
        const fails = async group => hasFailed(await run([test], group))
        // The test must pass without the mutant, and then fail again. So a busy machine finds no mutant.
        for await (const id of search(openOf([test]), fails))
          if (open.has(id) && !(await fails([])) && (await fails([id]))) onFound(id, test.title)
        left = left.filter(each => each !== test)
      }
  }
  await Promise.all(Array.from({ length: WORKERS }, work))
}

function isCandidate(file) {
  if (!file.endsWith('.test.ts')) return false
  return OF_AREA.test(file) || (file.includes('cluster') && USES_QUEUES.test(read(file)))
}

/** The fastest first. */
function filesOf(tests) {
  const msOf = file => tests.reduce((sum, test) => sum + (test.file === file ? test.ms : 0), 0)
  return [...new Set(tests.map(({ file }) => file))].sort((a, b) => msOf(a) - msOf(b))
}

function read(name) {
  return readFileSync(join(tree, name), 'utf8')
}

function write(name, text) {
  writeFileSync(join(tree, name), text)
  return join(tree, name)
}
