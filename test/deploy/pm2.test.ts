// @module-tag pm2

import { existsSync, readdirSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { isBuiltin } from 'node:module'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { isStillRunning } from '@conclave/core'
import { eventually, freePort } from '@conclave/testing'
import { expect, onTestFinished, test } from 'vitest'
import { folderOf } from '../../scripts/programs.mjs'
import { ask } from '../cluster/agent/scene.ts'
import { fileOf, openHome, underLoad } from '../conclave/ecosystem/support.ts'
import { Project } from '../install/project.ts'
import { runProcess } from '../support/conclave.ts'
import { blockOf } from './support/guides.ts'

/** These turn off both version checks, and the link to pm2's service. */
const OFFLINE = { PM2_DISCRETE_MODE: 'true', PM2_DISABLE_VERSION_CHECK: 'true', PM2_NO_INTERACTION: 'true' }

const PM2 = [process.execPath, join(folderOf('pm2'), 'node_modules/pm2/bin/pm2')]

/** Each replica notes how it was started when it is told to stop. */
const NOTE = `const facts = { script: process.argv[1], args: process.argv.slice(2).map(String), cwd: process.cwd(), env: process.env, gc: typeof gc }
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => {
  require('fs').writeFileSync(process.env.NOTES + '/' + require('path').basename(__filename) + process.env.NODE_APP_INSTANCE, JSON.stringify({ ...facts, signal }))
  process.exit()
})
console.log('started')\n`
const API = `import http.server, json, os, signal, sys
def note(number, _):
    facts = dict(script=sys.argv[0], args=sys.argv[1:], cwd=os.getcwd(), env=dict(os.environ), signal=signal.Signals(number).name)
    with open(os.environ['NOTES'] + '/api', 'w') as file: json.dump(facts, file)
    os._exit(0)
signal.signal(signal.SIGINT, note)
signal.signal(signal.SIGTERM, note)
http.server.HTTPServer(('127.0.0.1', int(os.environ['PORT'])), http.server.SimpleHTTPRequestHandler).serve_forever()`

/** Adds the rarer forms to the guide's file. */
const MORE = `
process.env.FROM_FILE = 'dotenv'
const [web, worker] = module.exports.apps
Object.assign(web, { wait_ready: true, args: ['--title', 'a b', 7], nodeArgs: '--expose-gc' })
Object.assign(web.env, { NODE_ENV: 'development', DEBUG: false, RATIO: 1.5, LIMITS: { max: 2 }, NOTHING: null, EMPTY: '' })
Object.assign(worker, { cwd: './jobs', args: worker.args + ' "two words" --say="a b"', instances: 2, exec_mode: 'fork', increment_var: 'SHARD', env: { SHARD: 10 } })
module.exports.deploy = { production: { env: { FROM_DEPLOY: 'yes' } } }`
const VARIABLES = [
  'NODE_ENV',
  'DEBUG',
  'RATIO',
  'LIMITS',
  'NOTHING',
  'EMPTY',
  'FROM_FILE',
  'FROM_DEPLOY',
  'SHARD',
  'NODE_APP_INSTANCE',
  'NOTES',
  'HOME',
]

test("pm2 - the guide's file gives its apps the same under pm2 and under the installed package", async () => {
  await using project = new Project()
  const [webPort, apiPort] = [await freePort(), await freePort()]
  const notes = join(project.folder, 'notes')
  Object.assign(project.env, OFFLINE, { PM2_HOME: project.beside('pm2'), NOTES: notes })
  const file =
    blockOf('pm2', '// ecosystem.config.js')
      .replace('3000', String(webPort))
      .replace('8000', String(apiPort)) + MORE
  project.write({
    'package.json': '{}',
    'ecosystem.config.js': file,
    'web.js': `${NOTE} require('http').createServer((_, response) => response.end('web')).listen(process.env.PORT, '127.0.0.1', () => process.send('ready'))`,
    'jobs/worker.js': `${NOTE} setInterval(() => {}, 1000)`,
    'api.py': API,
  })
  await project.install(await project.pack())

  const compressed = join(project.folder, 'node_modules/conclave/lib/conclave/dist/program/daily.cjs.gz')
  const daily = gunzipSync(readFileSync(compressed)).toString()
  const required = daily.replaceAll('\\\n', '').match(/(?<=\brequire\(\s*")[^.][^"]*/g)!
  expect(required.filter(name => !isBuiltin(name))).toEqual([])

  async function observe(program: readonly string[], commands: readonly string[]) {
    project.write({ 'notes/.keep': '' })
    const run = (line: string) => project.run([...program, ...line.split(' ')])
    const [up, ...others] = commands
    const down = others.pop()!
    const outputs: string[] = []
    try {
      await run(up!)
      await eventually(async () =>
        expect([await ask(webPort), await ask(apiPort, 'package.json')]).toEqual([
          'web',
          expect.stringContaining('conclave'),
        ]),
      )
      for (const line of others) {
        // pm2 does not wait until a worker has its signal handler.
        await eventually(
          async () =>
            expect(
              (await run(`logs worker ${program === PM2 ? '--nostream' : '-n 99'}`)).filter(each =>
                each.endsWith('started'),
              ).length,
            ).toBeGreaterThanOrEqual(outputs.length > 3 ? 4 : 2),
          { everyMs: 500 },
        )
        outputs.push((await run(line)).join('\n'))
      }
      expect(await ask(webPort)).toBe('web')
    } finally {
      await run(down)
    }
    expect(outputs.slice(0, 2)).toEqual([
      expect.stringMatching(/api[^]*worker/),
      expect.stringMatching(/web.*\| .*started/),
    ])
    const facts = readdirSync(notes)
      .filter(name => name !== '.keep')
      .map(name => {
        const { env, ...rest } = JSON.parse(readFileSync(join(notes, name), 'utf8'))
        const port = name === 'api' ? env.PORT : undefined
        return { name, ...rest, port, env: Object.fromEntries(VARIABLES.map(each => [each, env[each]])) }
      })
    rmSync(notes, { recursive: true })
    return facts
  }

  const underPm2 = await observe(PM2, [
    'start ecosystem.config.js --env production',
    'list',
    'logs web --nostream',
    'stop worker',
    'start worker',
    'reload web',
    'kill',
  ])
  const guide = blockOf('pm2', 'conclave down')
    .trim()
    .replaceAll(/^conclave /gm, '')
    .split('\n')
  const underConclave = await observe([join(project.folder, 'node_modules/.bin/conclave')], guide)
  expect(underConclave.map(({ name, signal }) => `${name} ${signal}`)).toEqual(
    ['api', 'web.js0', 'web.js1', 'worker.js0', 'worker.js1'].map(name => `${name} SIGINT`),
  )
  // pm2 runs Node.js through a wrapper, whose path is in `process.argv`.
  const withoutWrapper = ({ name, script, ...rest }) => ({ name, script: name === 'api' && script, ...rest })
  expect(underConclave.map(withoutWrapper)).toEqual(underPm2.map(withoutWrapper))
})

/** Runs the same steps under either supervisor. Each command has the words for pm2, and then those for Conclave. */
function under(tool: 'pm2' | 'conclave', files: Record<string, string>) {
  const home = openHome({ 'shop/package.json': '{}', ...files })
  const pm2 = (words: string, variables = {}) =>
    runProcess([...PM2, ...words.split(' ')], {
      cwd: home.path('shop'),
      env: { ...OFFLINE, PM2_HOME: home.path('pm2'), ...variables },
    })
  if (tool === 'pm2') onTestFinished(async () => void (await pm2('kill')))
  return {
    ...home,
    read: (file: string): string =>
      existsSync(home.path(file)) ? readFileSync(home.path(file), 'utf8') : '',
    async command(forPm2: string, forConclave: string, variables = {}) {
      const ended = await (tool === 'pm2' ? pm2(forPm2, variables) : home.run(forConclave, 'shop', variables))
      expect(ended.code, ended.stdout + ended.stderr).toBe(0)
      return ended
    },
  }
}

const TOOLS = ['pm2', 'conclave'] as const
const START = ['start ecosystem.config.js', 'up ecosystem.config.js --detach'] as const
const TALKER = `console.log('out', process.env.NODE_APP_INSTANCE); console.error('err'); process.send('ready'); setInterval(() => {}, 1000)`

test.each(TOOLS)('pm2 - log files, delays, watching and streams under %s', async tool => {
  const port = await freePort()
  const { command, path, read, write } = under(tool, {
    'shop/talker.js': TALKER,
    'shop/job.js': "require('fs').appendFileSync('logs/runs', 'x')",
    'shop/npm-stats.js': `process.stdin.on('end', () => process.exit(3)).resume()
      process.on('message', text => { if (text === 'shutdown') { require('fs').writeFileSync('logs/stop', text); process.exit() } })
      process.send('ready')`,
    'shop/site/answer.js': "module.exports = 'one'",
    'shop/site/dist/.keep': '',
    'shop/site/build.js': `require('fs').writeFileSync('dist/bundle.js', String(process.pid))
      require('fs').appendFileSync('../logs/builds', 'x')
      const answer = require('./answer.js')
      require('http').createServer((_, response) => response.end(answer)).listen(process.env.PORT, '127.0.0.1', () => process.send('ready'))`,
    'shop/logs/runs': '',
    'shop/ecosystem.config.js': fileOf(
      {
        name: 'split',
        script: 'talker.js',
        instances: 2,
        out_file: 'logs/out.log',
        error_file: 'new/err.log',
        time: true,
      },
      {
        name: 'merged',
        script: 'talker.js',
        instances: 2,
        mergeLogs: true,
        logFile: 'logs/all.log',
        logDateFormat: 'YY [at] HH:mm Z',
      },
      { name: 'plain', script: 'talker.js', output: 'logs/plain.log', error: '/dev/null' },
      { script: 'job.js', wait_ready: false, restart_delay: 3_600_000 },
      { script: 'npm-stats.js', shutdown_with_message: true },
      { script: 'build.js', cwd: 'site', watch: true, ignore_watch: ['dist'], env: { PORT: port } },
    ),
  })
  await command(...START)
  // pm2 numbers its processes in the order of their start, across all apps.
  const filesIn = (folder: string): string[] =>
    readdirSync(path(`shop/${folder}`))
      .filter(name => name.endsWith('.log'))
      .map(name => {
        const lines = read(`shop/${folder}/${name}`).replace(/\d\d/g, 'NN').split('\n').slice(0, -1)
        return [name.replace(/\d+/, 'N'), ...lines.sort()].join(' | ')
      })
  const time = 'NNNN-NN-NNTNN:NN:NN'
  const custom = `NN at NN:NN ${new Date().getTimezoneOffset() > 0 ? '-' : '+'}NN:NN`
  await eventually(() =>
    expect([...filesIn('logs'), ...filesIn('new')].sort()).toEqual([
      ['all.log', ...['err', 'err', 'out 0', 'out 1'].map(line => `${custom}: ${line}`)].join(' | '),
      `err-N.log | ${time}: err`,
      `err-N.log | ${time}: err`,
      `out-N.log | ${time}: out 0`,
      `out-N.log | ${time}: out 1`,
      'plain.log | out 0',
    ]),
  )
  write({ 'shop/site/answer.js': "module.exports = 'two'" })
  await eventually(async () => expect(await ask(port)).toBe('two'), { everyMs: 200 })
  await command('stop npm-stats', 'stop npm-stats')
  expect(['stop', 'runs', 'builds'].map(name => read(`shop/logs/${name}`))).toEqual(['shutdown', 'x', 'xx'])
})

test.each(TOOLS)('pm2 - a week of use under %s', async tool => {
  const port = await freePort()
  const fileWith = (...more: object[]): string =>
    fileOf(
      {
        script: 'web.js',
        instances: 2,
        merge_logs: true,
        out_file: 'web.log',
        env: { PORT: port, KEY: 'shell' },
      },
      ...more,
    ).replace('"shell"', 'process.env.API_KEY')
  const { command, write, read, path, entries } = under(tool, {
    'shop/web.js': `require('http').createServer((request, response) => {
      if (request.url === '/log') console.log('a request')
      response.end(process.env.KEY)
    }).listen(process.env.PORT, '127.0.0.1', () => process.send('ready'))`,
    'shop/mail.js': `const fs = require('fs'); process.send('ready')
      if (fs.existsSync('crashed')) for (let i = 0; i < 100; i++) console.log('sent', i)
      setInterval(() => { if (fs.existsSync('night') && !fs.existsSync('crashed')) { fs.writeFileSync('crashed', ''); throw new Error('the mail server is gone') } }, 50)`,
    'shop/ecosystem.config.js': fileWith(),
  })
  const guide = blockOf('pm2', '--all-hosts')
    .trim()
    .replace(/^conclave | *#.*/gm, '')
    .split('\n')
  await command(...START, { API_KEY: 'monday' })

  write({ 'shop/ecosystem.config.js': fileWith({ script: 'mail.js' }) })
  const failed = await underLoad(port, async () => {
    await command('reload ecosystem.config.js', guide[0]!, { API_KEY: 'tuesday' })
    expect(await ask(port)).toBe('tuesday')
    if (tool === 'conclave') for (const words of guide.slice(1)) await command('', `${words} --trial 0`)
    expect(await ask(port)).toBe('tuesday')
  })
  // pm2 does not drain the connections of an app that has no SIGINT handler.
  if (tool === 'conclave') expect(failed).toEqual([])

  renameSync(path('shop/web.log'), path('shop/web.log.1'))
  if (tool === 'pm2') await command('reloadLogs', '')
  await eventually(async () => (await ask(port, 'log')) && read('shop/web.log').includes('a request'), {
    everyMs: 200,
  })

  write({ 'shop/night': '' })
  const logs = async (): Promise<string> =>
    (await command('logs mail --nostream --lines 30', 'logs mail --saved')).stdout
  await eventually(async () => (await logs()).includes('sent 99'), { everyMs: 500 })
  const pids =
    tool === 'pm2'
      ? [read('pm2/pm2.pid'), ...readdirSync(path('pm2/pids')).map(name => read(`pm2/pids/${name}`))].map(
          Number,
        )
      : [entries()[0].process.pid]
  // pm2's apps in fork mode would outlive their daemon.
  for (const pid of pids) if (isStillRunning({ pid })) process.kill(pid, 'SIGKILL')
  await eventually(() => !pids.some(pid => isStillRunning({ pid })))

  const morning = tool === 'pm2' ? read('pm2/logs/mail-error.log') : (await command('', 'logs')).stdout
  expect(morning).toContain('Error: the mail server is gone')
  if (tool === 'pm2') return
  expect(morning).toMatch(/mail\.0 has failed at .*exit code 1[^]*Z: mail\.0 \| sent 99/)
  await command(...START, { API_KEY: 'tuesday' })
  expect((await command('', 'logs')).stderr).toContain("'conclave logs --name mail --saved' shows that")
  expect(await logs()).toContain('Error: the mail server is gone')
})
