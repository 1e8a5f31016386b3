import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync, rmSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join, relative } from 'node:path'
import { NEEDS } from '../needs.mjs'
import { tree } from './tree.mjs'

/** How many files of system tests run at once. Each starts several processes. */
export const WORKERS = Math.ceil(availableParallelism() / 2)

/** Tests with these tags would take hours. */
const LEFT_OUT = ['full', ...Object.keys(NEEDS).filter(need => need !== 'linux')]

/** A mutant may leave processes behind. They end with their group. */
const groups = new Set()
let runs = 0

for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1))
process.on('exit', () => groups.forEach(endGroup))

/**
 * Runs the files in this order, or only the tests with these `names`. Resolves to the result of each test, or to `undefined` if
 * vitest hangs or crashes.
 */
export async function vitest(project, files, { names, env, limitMs }) {
  const report = join(tree, `report-${++runs}.json`)
  const args = ['node_modules/vitest/vitest.mjs', 'run', '--config=scripts/mutants/vitest.config.mjs']
  args.push(`--project=${project}`, '--reporter=json', `--outputFile=${report}`, ...files)
  args.push(`--tagsFilter=!(${LEFT_OUT.join(' || ')})`)
  if (names !== undefined)
    args.push(
      '--bail=1',
      `--testNamePattern=^(${names.map(name => name.replaceAll(/[^\w ]/g, '.')).join('|')})$`,
    )
  const child = spawn(process.execPath, args, {
    cwd: tree,
    env: {
      ...process.env,
      ...env,
      CONCLAVE_FILES: files.join(),
      CONCLAVE_WORKERS: String(WORKERS),
    },
    detached: true,
    stdio: 'ignore',
  })
  groups.add(child.pid)
  const timer = limitMs && setTimeout(endGroup, limitMs, child.pid)
  await once(child, 'exit')
  clearTimeout(timer)
  endGroup(child.pid)
  if (!existsSync(report)) return undefined
  const { testResults } = JSON.parse(readFileSync(report, 'utf8'))
  rmSync(report)
  return testResults.flatMap(({ name: path, status, assertionResults }) => {
    const file = relative(tree, path)
    const tests = assertionResults.map(({ fullName: name, status, duration: ms, meta }) => {
      return { file, name, title: `${file}: ${name}`, status, ms, cpuMs: meta.cpuMs }
    })
    return status === 'failed' ? [...tests, { file, title: file, status }] : tests
  })
}

function endGroup(pid) {
  groups.delete(pid)
  try {
    process.kill(-pid, 'SIGKILL')
  } catch (error) {
    if (error.code !== 'ESRCH') throw error
  }
}
