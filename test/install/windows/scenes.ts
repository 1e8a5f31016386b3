// What a user does on Windows. `npm run test:windows` runs this file there, in a project with the tarball.

import assert from 'node:assert/strict'
import { appendFileSync, mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { commandsIn } from '../../docs/commands.ts'
import { examplesIn, filesOf, matches } from '../../docs/examples.ts'
import { isAlive, shellOf, until } from './shell.ts'

function write(files: Iterable<readonly [string, string]>): void {
  for (const [name, text] of files) writeFileSync(name, text)
}

const has = (output: string, line: string) => output.split(/\r?\n/).some(each => matches(line, each))

write(
  Object.entries({
    'package.json': '{ "type": "module", "scripts": { "start": "node app.js" } }',
    'arguments.js': 'console.log(JSON.stringify(process.argv.slice(2)))',
    'arguments.cmd': '@node "%~dp0arguments.js" %*\r\n',
    'stay.js': 'console.log(`stays as ${process.pid}.`); setInterval(() => {}, 1_000)',
    'stay.cmd': '@node "%~dp0stay.js"\r\n',
    'app.js': `import { spawn } from 'node:child_process'
import { setTimeout } from 'node:timers/promises'
import { ZooKeeper } from 'conclave'
const helper = spawn('node', ['-e', 'setInterval(() => {}, 1_000)'], { detached: true })
await ZooKeeper.connect()
process.on('SIGTERM', async () => {
  await setTimeout(1_000)
  console.log(process.pid, 'has finished; its helper lives:', helper.exitCode === null)
  process.exit()
})
console.log('copy', process.pid, 'has helper', helper.pid, '.')`,
  }),
)

await test('the programs of the README', async context => {
  const { start, run } = shellOf(context)
  const examples = examplesIn('README.md')
  write(filesOf(examples))
  for (const { file, prints, isEndless } of examples.filter(each => each.prints.length > 0)) {
    const program = start(['tsx', file!])
    if (!isEndless) assert.equal(await program.ended, 0, program.output)
    await until(
      () => prints.every(line => has(program.output, line)),
      () => program.output,
    )
    program.kill()
  }
  mkdirSync('texts/old', { recursive: true })
  write([
    ['texts/old/a.txt', 'two words'],
    [
      'tasks.ts',
      `import { readFileSync } from 'node:fs'
export const countWords = (path: string) => ({ words: readFileSync(path, 'utf8').split(' ').length })`,
    ],
  ])
  for (const pattern of ['texts\\O*\\*.TXT', '.\\texts\\', join(process.cwd(), 'texts', '**', '*.txt')])
    assert.match(await run(['conclave', 'run', '.\\tasks.ts#countWords', '--input', pattern]), /"words":2/)
  assert.match(await run(['conclave', 'doctor']), /no problem/i)
})

await test('Getting started', async context => {
  const { start, run } = shellOf(context)
  const guide = 'docs/guides/getting-started.md'
  write(filesOf(examplesIn(guide)))
  async function follow(text: string): Promise<void> {
    const block = commandsIn(guide).find(({ steps }) => steps.some(({ command }) => command.includes(text)))!
    for (const { command, output } of block.steps) {
      const printed = await run(command.split(' ').slice(1))
      for (const line of output) assert.ok(has(printed, line), `${command}\n${printed}`)
    }
  }
  const workers = [start(['tsx', 'worker.ts'])]
  for (const text of ['sign-up.ts', 'shop charge', 'shop refund']) await follow(text)
  const [url] = await start(['conclave', 'dashboard', '--port', '0']).prints(/http:\S+(?=\s)/)
  assert.equal((await fetch(url)).status, 200)

  workers.push(start(['tsx', 'worker.ts']))
  await workers[1]!.prints(/is ready/)
  const shipped = follow('shop ship')
  const [, pid] = await Promise.race(workers.map(({ prints }) => prints(/worker (\d+) packs/)))
  process.kill(Number(pid))
  await shipped
  for (const worker of workers) worker.kill()
  assert.match(await run(['tsx', '--test', 'shop.test.ts']), /pass 1/)

  const watcher = start(['tsx', 'watch', 'worker.ts'])
  await follow('--max-losses')
  for (const runs of [1, 2, 3, 4]) {
    await watcher.prints(new RegExp(`(packs order 9[^]*){${runs}}`))
    appendFileSync('handlers.ts', '// saved\n')
  }
})

await test('a hub', async context => {
  const { data, start, run } = shellOf(context)
  const made = await run(['conclave', 'hub', 'init', '--address', '127.0.0.1:7000'])
  const env = Object.fromEntries(
    [...made.matchAll(/^(CONCLAVE_\w+)='?([^'\r\n]*)/gm)].map(pair => pair.slice(1)),
  )
  const { CONCLAVE_CONNECT, CONCLAVE_OPERATOR: _, ...ofHub } = env
  write(filesOf(examplesIn('README.md')))
  for (let starts = 0; starts < 2; starts++) {
    const hub = start(['conclave', 'hub', '--data', data], { env: ofHub })
    await hub.prints(/The hub serves/)
    assert.match(await run(['tsx', 'queue.ts'], { env: { CONCLAVE_CONNECT } }), /sent to ada/)
    hub.kill()
    await hub.ended
  }
})

await test('up and restart, behind npm', async context => {
  const { start, run } = shellOf(context)
  const agent = start(['conclave', 'up', '-n', '1', '--', 'npm', 'start'])
  const [, old, helper] = await agent.prints(/copy (\d+) has helper (\d+) \./)
  await agent.prints(/ is up|Ctrl-C/)
  await run(['conclave', 'restart'])
  await agent.prints(new RegExp(`${old} has finished; its helper lives: true`))
  await until(
    () => !isAlive(Number(helper)),
    () => 'the helper has outlived its program',
  )
  const [, ...pids] = await agent.prints(/has helper[^]*copy (\d+) has helper (\d+) \./)
  agent.kill()
  await until(
    () => !pids.map(Number).some(isAlive),
    () => 'a process has outlived its agent',
  )
})

await test('an ecosystem file in the background, with logs and down', async context => {
  const { run } = shellOf(context)
  const app = {
    script: 'detached.cjs',
    instances: 1,
    wait_ready: true,
    shutdown_with_message: true,
    env: { PORT: 21998 },
  }
  write([
    ['ecosystem.config.cjs', `module.exports = ${JSON.stringify(app)}`],
    [
      'detached.cjs',
      `require('http').createServer((_, response) => response.end(String(process.pid))).listen(process.env.PORT, '127.0.0.1', () => process.send('ready'))
      process.on('message', text => { require('fs').writeFileSync('message', text); process.exit() })
      console.log('has started')`,
    ],
  ])
  assert.match(await run(['conclave', 'up', 'ecosystem.config.cjs', '--detach']), /runs in the background/)
  const pid = Number(await (await fetch('http://127.0.0.1:21998')).text())
  assert.match(await run(['conclave', 'logs']), /detached\.0 \| has started/)
  assert.match(await run(['conclave', 'down']), /Ended the agent/)
  assert.deepEqual([isAlive(pid), readFileSync('message', 'utf8')], [false, 'shutdown'])
})

await test('lock', async context => {
  const { start, run } = shellOf(context)
  const lock = ['conclave', 'lock', '/x', '--session-timeout', '20s', '--']
  const texts = ['a b', 'x&y|z', '', 'say "hi" & go', 'end\\', '^<>', '!OS!', 'ü']
  for (const program of [['node', 'arguments.js'], ['arguments'], ['.\\arguments.cmd']])
    assert.ok((await run([...lock, ...program, ...texts])).includes(JSON.stringify(texts)))
  assert.match(await run([...lock, 'arguments', '%OS%'], { code: 126 }), /cannot pass a %/)
  const nightly = ['conclave', 'schedule', '0 3 * * *', '/nightly', '--']
  assert.match(await run([...nightly, 'arguments', '50%'], { code: 126 }), /cannot pass a %/)
  assert.match(await run([...nightly, 'stay.js'], { code: 126 }), /Windows starts only/)
  assert.match(await run([...lock, 'missing'], { code: 127 }), /no such program/)

  const first = start([...lock, 'stay'])
  const [, pid] = await first.prints(/stays as (\d+)\./)
  const second = start([...lock, 'node', '-p', `try { process.kill(${pid}, 0) && 'two' } catch { 'one' }`])
  first.kill()
  assert.equal((await second.prints(/^(one|two)$/m))[0], 'one')

  renameSync('node_modules/@koromix', 'aside')
  context.after(() => renameSync('aside', 'node_modules/@koromix'))
  assert.match(await run([...lock, 'stay'], { code: 2 }), /could outlive its lease/)
})

await test('one folder has one server', async context => {
  const { data, run } = shellOf(context)
  for (const cwd of [process.cwd(), process.cwd().toLowerCase(), process.cwd().toUpperCase()])
    await run(['conclave', 'zk', 'ls', '/'], { cwd })
  const folders = readdirSync(join(data, 'conclave'))
  assert.equal(folders.length, 1)

  // This process stands for a stranger that has got the pid of the killed server.
  const folder = join(data, 'conclave', folders[0]!)
  const files = readdirSync(folder).filter(name => /\.lock\.|server\.json$/.test(name))
  const records = files.map(name => JSON.parse(readFileSync(join(folder, name), 'utf8')))
  process.kill(records[0].pid)
  await until(
    () => !isAlive(records[0].pid),
    () => 'the server lives',
  )
  write(files.map((name, i) => [join(folder, name), JSON.stringify({ ...records[i], pid: process.pid })]))
  assert.match(await run(['conclave', 'server', 'start', '--port', '21999']), /127\.0\.0\.1/)

  await run(['conclave', 'server', 'stop'])
  await run(['conclave', 'zk', 'ls', '/'])
  assert.doesNotMatch(await run(['conclave', 'server', 'status']), /:21999/)
  await run(['conclave', 'server', 'restart'])
})
