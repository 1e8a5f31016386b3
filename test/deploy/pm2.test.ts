// @module-tag pm2

import { readdirSync, readFileSync, rmSync } from 'node:fs'
import { isBuiltin } from 'node:module'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { eventually, freePort } from '@conclave/testing'
import { expect, test } from 'vitest'
import { folderOf } from '../../scripts/programs.mjs'
import { ask } from '../cluster/agent/scene.ts'
import { Project } from '../install/project.ts'
import { blockOf } from './support/guides.ts'

/** These turn off both version checks, and the link to pm2's service. */
const OFFLINE = { PM2_DISCRETE_MODE: 'true', PM2_DISABLE_VERSION_CHECK: 'true', PM2_NO_INTERACTION: 'true' }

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
Object.assign(web, { wait_ready: true, args: ['--title', 'a b', 7], node_args: '--expose-gc' })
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
  await project.install(await project.pack('--no-parts'))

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
              (await run(`logs worker ${program === pm2 ? '--nostream' : '-n 99'}`)).filter(each =>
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

  const pm2 = [process.execPath, join(folderOf('pm2'), 'node_modules/pm2/bin/pm2')]
  const underPm2 = await observe(pm2, [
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
