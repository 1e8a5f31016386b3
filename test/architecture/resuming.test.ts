// @module-tag ci

import { spawnSync } from 'node:child_process'
import { readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { codeOf, passesOf } from '../../scripts/test/passes.mjs'
import { root } from '../../scripts/workspaces.mjs'
import { temporaryRepository } from './temporary-repository.ts'

/** Runs the files of the runner's plan, as the project's configuration does. */
const CONFIG = `import fs from 'node:fs'
  export default { test: { include: JSON.parse(fs.readFileSync(process.env.CONCLAVE_TEST_PLAN)).paths } }`

/** Each file logs its name when it runs. `run` returns those names, and the runner's result. */
function suite(bodies: Record<string, string>) {
  const { folder, write, commit } = temporaryRepository()
  const log = join(folder, '.cache/log')
  const textOf = (name, body) => `import fs from 'node:fs'
    test('${name}', async context => { fs.appendFileSync('${log}', '${name} '); ${body} })`
  const files = Object.entries(bodies).map(([name, body]) => [`test/${name}.test.js`, textOf(name, body)])
  write({ ...Object.fromEntries(files), 'vitest.config.mjs': CONFIG })
  const settings = { folder, paths: files.map(([path]) => path) }
  const script = `import { runVitest } from './scripts/test/run-vitest.mjs'
    import { codeOf, passesOf } from './scripts/test/passes.mjs'
    const settings = ${JSON.stringify(settings)}
    const passes = passesOf('stage', { code: codeOf(settings.folder), folder: settings.folder })
    console.log(JSON.stringify(runVitest(['--globals', '--maxWorkers=1'], { ...settings, passes })))`
  const run = (CI = '') => {
    write({ '.cache/log': '' })
    const options = { cwd: root, env: { ...process.env, CI }, encoding: 'utf8' } as const
    const { stdout } = spawnSync(process.execPath, ['--input-type=module', '-e', script], options)
    const { passed, failures } = JSON.parse(stdout.trim().split('\n').at(-1)!)
    return {
      ran: readFileSync(log, 'utf8').split(' ').filter(Boolean).sort(),
      passed,
      failed: failures.length,
    }
  }
  return { folder, write, commit, run }
}

test('resuming - only files that have not passed on this code run again, and CI runs all', () => {
  const { run, write, commit } = suite({
    good: '',
    bad: "throw new Error('bad')",
    skipped: 'context.skip()',
    stray: "void Promise.reject(new Error('stray')); await new Promise(setImmediate)",
  })
  const all = ['bad', 'good', 'skipped', 'stray']
  expect(run()).toEqual({ ran: all, passed: 2, failed: 3 })
  commit({})
  expect(run()).toEqual({ ran: ['bad', 'skipped', 'stray'], passed: 2, failed: 3 })
  expect(run('true').ran).toEqual(all)
  write({ 'docs/guide.md': 'new' })
  expect(run().ran).toEqual(all)
})

test('resuming - a killed run keeps the files that had passed', () => {
  // Vitest starts the larger file first. The second file kills it once the first is on record.
  const { run, write } = suite({
    first: `// ${'.'.repeat(1_000)}\n`,
    second: `const cache = import.meta.dirname + '/../.cache'
      if (fs.existsSync(cache + '/resumed')) return
      await vi.waitUntil(() => fs.existsSync(cache + '/passes') && fs.readdirSync(cache + '/passes').some(name => fs.statSync(cache + '/passes/' + name).size > 0), 200_000)
      process.kill(process.ppid, 'SIGKILL')
      process.kill(process.pid, 'SIGKILL')`,
  })
  expect(run()).toEqual({ ran: ['first', 'second'], passed: 0, failed: 1 })
  write({ '.cache/resumed': '' })
  expect(run()).toEqual({ ran: ['second'], passed: 2, failed: 0 })
  expect(run()).toEqual({ ran: [], passed: 2, failed: 0 })
})

test('resuming - nothing is recorded while the code differs from the start of the run', () => {
  const { folder, write } = temporaryRepository()
  const passes = passesOf('stage', { code: codeOf(folder), folder })
  write({ edit: '' })
  passes.write({ path: 'a', tests: 1 })
  expect(() => rmSync(join(folder, '.cache/passes'), { recursive: true })).toThrow('ENOENT')
  rmSync(join(folder, 'edit'))
  passes.write({ path: 'a', tests: 1 })
  expect(() => rmSync(join(folder, '.cache/passes'), { recursive: true })).not.toThrow()
})
