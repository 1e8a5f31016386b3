// @module-tag ci

import { mkdirSync, realpathSync, writeFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { delimiter, dirname, join } from 'node:path'
import { temporaryFolder } from '@conclave/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import { upCommand } from '../../../src/cli/commands/up/command.ts'
import { readEcosystem } from '../../../src/cli/ecosystem/ecosystem.ts'

const CORES = availableParallelism()
const LOOPBACK = { host: '127.0.0.1', port: 3000 }
const NODE = '#!/usr/bin/env node\n'
const FILES = {
  ...Object.fromEntries(
    ['app.js', 'dist/main.js', 'server/index.mjs', 'bot.py', 'run.sh', 'my app.js'].map(name => [name, '']),
  ),
  ...Object.fromEntries(
    ['tools/npm', 'bin/www', 'node_modules/next/dist/bin/next'].map(name => [name, NODE]),
  ),
  ...Object.fromEntries(
    ['tools/node', 'tools/python3', 'tools/bash', 'venv/bin/python', 'target/server'].map(name => [
      name,
      '\0',
    ]),
  ),
  'venv/bin/uvicorn': '#!/usr/bin/python3\n',
  'settings.cjs': "process.env.DATABASE = 'from dotenv'",
}

/** Returns each app in one flat object. `.` stands for the project's folder. */
async function read(name: string, text: string | Buffer, options = {}) {
  const temporary = temporaryFolder()
  const folder = realpathSync(temporary.path)
  onTestFinished(async () => (vi.unstubAllEnvs(), await temporary.remove()))
  vi.stubEnv('PATH', [join(folder, 'tools')].join(delimiter))
  vi.stubEnv('PORT', undefined)
  for (const [path, content] of Object.entries({ ...FILES, [name]: text })) {
    mkdirSync(dirname(join(folder, path)), { recursive: true })
    writeFileSync(join(folder, path), content)
  }
  const source = {
    file: join(folder, name),
    folder,
    envFiles: [],
    environment: 'production',
    only: undefined,
    flags: upCommand().options,
  }
  const { apps, warnings } = await readEcosystem({ ...source, ...options })
  const flat = apps.map(({ recipe: { conventions, command, ...recipe }, settings, ...app }) => ({
    ...app,
    ...recipe,
    ...settings,
    ...conventions,
    range: settings.port,
    command: command!.join('|'),
  }))
  return JSON.parse(JSON.stringify({ apps: flat, warnings }).replaceAll(folder, '.'))
}

const js = (apps: string) => ['ecosystem.config.js', `module.exports = { apps: [${apps}] }`] as const

const SHAPES: readonly (readonly [
  title: string,
  name: string,
  text: string | Buffer,
  apps: readonly object[],
  warning?: RegExp,
])[] = [
  [
    'only a script',
    ...js("{ script: 'app.js' }"),
    [
      {
        name: 'app',
        command: 'node|./app.js',
        folder: '.',
        nodes: 1,
        port: 'own',
        overlap: false,
        hasChannel: true,
      },
    ],
  ],
  [
    'Express in cluster mode',
    ...js(
      "{ name: 'api', script: './bin/www', instances: 'max', exec_mode: 'cluster', env: { PORT: 3000, NODE_ENV: 'development' }, env_production: { NODE_ENV: 'production' } }",
    ),
    [
      {
        command: 'node|./bin/www',
        nodes: CORES,
        listen: LOOPBACK,
        trustProxy: true,
        port: 'assigned',
        variables: { NODE_ENV: 'production' },
      },
    ],
  ],
  [
    'Next.js with its port in the arguments',
    ...js(
      "{ script: 'node_modules/next/dist/bin/next', args: 'start -p 3000', instances: 2, env: { PORT: '3000' } }",
    ),
    [{ name: 'next', command: 'node|./node_modules/next/dist/bin/next|start|-p|3000', listen: LOOPBACK }],
    /arguments of next contain its port 3000/,
  ],
  [
    'one instance whose port is also in its arguments',
    ...js("{ script: 'app.js', args: '-p 3000', instances: 1, env: { PORT: 3000 } }"),
    [{ port: 'own' }],
  ],
  [
    'one instance with the PORT of dotenv',
    'a.config.js',
    "process.env.PORT = 3000; module.exports = { script: 'app.js', instances: 1 }",
    [{ port: 'own' }],
  ],
  [
    'npm start',
    ...js("{ name: 'site', script: 'npm', args: 'start', wait_ready: true }"),
    [{ command: 'node|./tools/npm|start' }],
    /site cannot send 'ready'/,
  ],
  [
    'a command line as the script',
    ...js("{ name: 'site', script: 'npm run start:prod', args: 'dropped' }"),
    [{ command: 'bash|-c|npm run start:prod', hasChannel: false }],
  ],
  [
    'NestJS with limits',
    ...js(
      "{ script: 'dist/main.js', instances: -1, max_memory_restart: '1G', kill_timeout: '5000', wait_ready: true, listen_timeout: 50000, port: 3000, node_args: ['--max-old-space-size=900'] }",
    ),
    [
      {
        command: 'node|--max-old-space-size=900|./dist/main.js',
        nodes: Math.max(1, CORES - 1),
        maxMemory: 1024,
        drainTimeout: 5_000,
        readyTimeoutMs: 50_000,
        startTimeout: 100_000,
        listen: LOOPBACK,
      },
    ],
  ],
  [
    'a bot with log settings',
    ...js(
      "{ name: '@team/bot.v2', script: 'app.js', autorestart: true, watch: false, cron_restart: 0, error_file: 'e.log', time: true, max_restarts: 10, env_staging: {} }",
    ),
    [{ name: 'team-bot-v2' }],
    /no effect: error_file, time, max_restarts\n[^]*runs under the name team-bot-v2/,
  ],
  [
    'Python by its extension',
    ...js("{ script: 'bot.py', instances: 2, increment_var: 'PORT', env: { PORT: 8000 } }"),
    [{ command: 'python3|./bot.py', port: 'own', nodes: 2, incrementedVariable: 'PORT', hasChannel: false }],
  ],
  [
    'a virtual environment',
    ...js(
      "{ script: 'bot.py', interpreter: './venv/bin/python', interpreter_args: '-u -X dev' }, { script: 'venv/bin/uvicorn', args: ['main:app', '--port', 8000] }",
    ),
    [
      { command: './venv/bin/python|-u|-X|dev|./bot.py' },
      { command: './venv/bin/uvicorn|main:app|--port|8000' },
    ],
  ],
  [
    'binaries and shell scripts',
    ...js(
      "{ script: 'target/server' }, { script: 'run.sh', exec_mode: 'fork_mode' }, { name: 'raw', script: 'app.js', exec_interpreter: 'none', node_args: '-x' }, { script: 'my app.js' }",
    ),
    [
      { command: './target/server' },
      { command: 'bash|./run.sh' },
      { command: './app.js' },
      { name: 'my-app', command: 'node|./my app.js' },
    ],
    /my-app/,
  ],
  [
    'a monorepo',
    ...js(
      "{ cwd: './server', script: 'index.mjs', watch: ['src/**/*.ts', 'config'], instance_var: 'INSTANCE_ID' }, { cwd: __dirname, script: require('path').join(__dirname, 'app.js'), watch: true }",
    ),
    [
      {
        folder: './server',
        command: 'node|./server/index.mjs',
        watch: ['src/', 'config'],
        instanceVariable: 'INSTANCE_ID',
      },
      { folder: '.', command: 'node|./app.js', watch: ['.'] },
    ],
  ],
  [
    'dotenv and a timer',
    'pm2.config.cjs',
    "require('./settings.cjs'); setInterval(() => {}, 9); module.exports = [{ script: 'app.js', env: { URL: process.env.DATABASE, GONE: process.env.NONE, CONCLAVE_HUB_KEY: 'k' } }]",
    [
      {
        variables: expect.toSatisfy(
          variables => JSON.stringify(variables) === '{"DATABASE":"from dotenv","URL":"from dotenv"}',
        ),
      },
    ],
  ],
  [
    'an ES module with a default export',
    'ecosystem.config.mjs',
    "export default { apps: { script: 'app.js', instances: '2' } }",
    [{ nodes: 2, port: 'assigned' }],
    /hard-coded port will collide/,
  ],
  [
    'an ES module with a named export',
    'ecosystem.config.mjs',
    "export const apps = [{ script: await Promise.resolve('app.js') }]",
    [{ name: 'app' }],
  ],
  [
    'JSON with one app',
    'app.json',
    '{ "script": "app.js", "args": "-a \'b c\' --d=\\"e f\\"", "env": { "N": 1, "B": false, "O": { "a": [1] } } }',
    [{ command: 'node|./app.js|-a|b c|--d="e f"', variables: { N: '1', B: 'false', O: '{"a":[1]}' } }],
  ],
  [
    'JSON with comments',
    'processes.json',
    "{ apps: [ // all\n { 'script': 'app.js', instances: 0, env: { PORT: 3000 }, }, ] } // end",
    [{ nodes: CORES, listen: LOOPBACK }],
  ],
  [
    'JSON from PowerShell',
    'pm2.json',
    Buffer.from('\uFEFF[{ "script": "app.js", "env": { "CITY": "Köln" } }]\r\n', 'utf16le'),
    [{ variables: { CITY: 'Köln' } }],
  ],
  [
    'YAML with anchors',
    'process.yml',
    'base: &base\n  script: ./app.js\n  env: { DEBUG: true }\napps:\n  - <<: *base\n    name: one\n  - <<: *base\n    name: 2\n    watch: no\n    args:\n      - --fast\n',
    [
      { name: 'one', variables: { DEBUG: 'true' } },
      { name: '2', command: 'node|./app.js|--fast' },
    ],
    /no effect: base/,
  ],
  [
    'YAML with CRLF',
    'ecosystem.yaml',
    '---\r\n- script: app.js\r\n  max_memory_restart: 300M\r\n  shutdown_with_message: true\r\n',
    [{ maxMemory: 300, stopsByMessage: true }],
  ],
  [
    'a deploy section',
    'ecosystem.config.js',
    "module.exports = { apps: [{ script: 'app.js', append_env_to_name: true, env: { B: 2 } }], deploy: { production: { host: 'h', env: { A: 1, B: 1 } } } }",
    [{ name: 'app-production', variables: { A: '1', B: '2' } }],
    /no effect: deploy/,
  ],
  [
    'a PORT that all apps share',
    ...js(
      "{ script: 'app.js', instances: 2, env: { PORT: 3000 }, conclave: { listen: 3000 } }, { script: 'dist/main.js', instances: 2, env: { PORT: 3000 } }",
    ),
    [{ listen: LOOPBACK }, { port: 'shared', variables: { PORT: '3000' } }],
  ],
  [
    'our own settings',
    ...js(
      "{ script: 'bot.py', conclave: { listen: '0.0.0.0:80', check: ['tcp://127.0.0.1:$PORT', 'true'], 'start-timeout': '2m', fail_open: false, overlap: false } }, { script: 'app.js', instances: 3, env: { PORT: 3000 }, conclave: { port: '3001-3004' } }",
    ),
    [
      {
        listen: { host: '0.0.0.0', port: 80 },
        trustProxy: false,
        check: ['tcp://127.0.0.1:$PORT', 'true'],
        startTimeout: 120_000,
        failOpen: false,
        overlap: false,
      },
      { port: 'assigned', range: [3001, 3004] },
    ],
  ],
  [
    'missing parts',
    ...js(
      "{ script: 'gone.js' }, { script: 'app.js', cwd: 'gone' }, { script: 'bot.py', interpreter: 'pypy' }",
    ),
    [
      { obstacle: 'its script ./gone.js does not exist' },
      { obstacle: 'its cwd ./gone does not exist' },
      { obstacle: 'its interpreter pypy is not installed' },
    ],
  ],
]

test.each(SHAPES)('ecosystem - reads %s', async (_, name, text, apps, warning = /^$/) => {
  const result = await read(name, text)
  expect(result.apps).toMatchObject(apps)
  expect(result.warnings.filter(each => !each.includes('env_production')).join('\n')).toMatch(warning)
})

test('ecosystem - selects apps, and warns of an environment that no app has', async () => {
  const file = js("{ script: 'app.js' }, { script: 'bot.py', autorestart: false }")
  expect(await read(...file, { only: ['app'] })).toMatchObject({
    apps: [{ name: 'app' }],
    warnings: [expect.stringContaining('env_production')],
  })
  await expect(read(...file, { only: ['web'] })).rejects.toThrow("has no app 'web'; its apps are app, bot")
})

const app = (keys: string) => js(`{ script: 'app.js', ${keys} }`)

test.each([
  [...app('autorestart: false'), 'app app: autorestart: false is not supported'],
  [...app("autostart: 'false'"), 'autostart: false is not supported'],
  [...app('stop_exit_codes: [0]'), 'stop_exit_codes is not supported'],
  [...app("cron: '0 3 * * *'"), 'cron is not supported'],
  [...app('uid: 0'), 'uid is not supported'],
  [...app("filter_env: ['AWS_']"), 'filter_env is not supported'],
  [...app("interpreter: 'node@18'"), 'cannot choose a version'],
  [...app("instances: 'many'"), 'instances must be a whole number'],
  [...app('instances: 10001'), 'up to 10000'],
  [...app("exec_mode: 'clustre'"), "exec_mode must be 'fork' or 'cluster'"],
  [...app('max_memory_restart: 512'), 'a number means bytes'],
  [...app("env: 'A=secret'"), /env must be an object of names and values$/],
  [...app('args: [{}]'), 'args must be a string or a list of strings'],
  [...app("conclave: { chekc: 'true' }"), 'conclave.chekc is unknown'],
  [...app('conclave: { startTimeout: 30 }'), 'conclave.startTimeout needs a unit'],
  [...app('conclave: { listen: 65536 }'), 'conclave.listen must be a port from 1 to 65535'],
  [...js("{ script: 'serve' }"), "pm2's own file server"],
  [...js("{ name: 'web' }"), 'app 1: it has no script'],
  [...js("{ script: 'app.js' }, 'bot.py'"), 'app 2: it must be an object'],
  [...js("{ script: 'app.js' }, { script: 'bot.py', name: 'app' }"), 'two apps named app'],
  [
    ...js("{ script: 'app.js', instances: 2, env: { PORT: 80 } }, { script: 'bot.py', env: { PORT: 80 } }"),
    'app and bot have the PORT 80',
  ],
  [...js(''), 'has no app'],
  ['a.config.js', 'const apps = []', 'has no app'],
  ['a.config.js', 'module.exports = {\n apps: [\n}', /cannot be loaded \(line 3\): Unexpected token/],
  ['a.config.js', "require('dotenv-gone')", /cannot be loaded.*Cannot find module 'dotenv-gone'$/],
  ['a.config.js', 'process.exit(4)', 'exit code 4'],
  ['a.config.mjs', 'await new Promise(() => {})', 'cannot be loaded'],
  ['a.json', '{ "apps": [\n{ "script" "app.js" }] }', /cannot be loaded \(line 2\)/],
  ['a.json', ' \n', 'is empty'],
  ['a.yml', 'apps:\n  - script: a\n   name: b', /not valid YAML: .* line 3/],
] as const)('ecosystem - refuses %s with %j', async (name, text, cause) => {
  const reading = read(name, text)
  await expect(reading).rejects.toThrow(cause)
  await expect(reading).rejects.toMatchObject({ code: 'USAGE', message: expect.stringContaining(name) })
})
