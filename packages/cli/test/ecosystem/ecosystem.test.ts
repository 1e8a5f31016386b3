// @module-tag ci

import { mkdirSync, realpathSync, writeFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { delimiter, dirname, join } from 'node:path'
import { temporaryFolder } from '@conclave/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import { pathsOf } from '@conclave/host/daemon/logs/log-settings'
import { upCommand } from '../../src/commands/up/command.ts'
import { readEcosystem } from '../../src/ecosystem/ecosystem.ts'

const CORES = availableParallelism()
const LOOPBACK = { host: '127.0.0.1', port: 3000 }
const NODE = '#!/usr/bin/env node\n'
const FILES = {
  ...Object.fromEntries(
    [
      'app.js',
      'app.ts',
      'npm-stats.js',
      'yarn.js',
      'tools/bin/npm-cli.js',
      'dist/main.js',
      'server/index.mjs',
      'bot.py',
      'run.sh',
      'my app.js',
    ].map(name => [name, '']),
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
async function read(name: string, text: string | Buffer, options = {}, files = {}) {
  const temporary = temporaryFolder()
  const folder = realpathSync(temporary.path)
  onTestFinished(async () => (vi.unstubAllEnvs(), await temporary.remove()))
  vi.stubEnv('PATH', [join(folder, 'tools')].join(delimiter))
  vi.stubEnv('PORT', undefined)
  for (const [path, content] of Object.entries({ ...FILES, ...files, [name]: text })) {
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

const app = (keys: string) => js(`{ script: 'app.js', ${keys} }`)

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
    [
      {
        name: 'team-bot-v2',
        logs: { errorFile: './e.log', dateFormat: 'YYYY-MM-DDTHH:mm:ss', numbersFiles: false },
      },
    ],
    /no effect: max_restarts; a failing app restarts for ever\n[^]*runs under the name team-bot-v2/,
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
    [{ name: 'app-production', variables: { A: '1', B: '1' } }],
    /^.*no effect: deploy.*$/,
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
    'keys in camel case',
    ...js(
      "{ script: 'app.js', nodeArgs: '--expose-gc', maxMemoryRestart: '300M', killTimeout: 9, waitReady: true, listenTimeout: 8, restartDelay: 7, instanceVar: 'ID', incrementVar: 'N', outFile: 'o.log', ignoreWatch: 'dist tmp', execInterpreter: './venv/bin/python' }, { script: 'dist/main.js', node_args: '-a', nodeArgs: '-b', instances: 1, execMode: 'fork', env: { PORT: 3000 } }",
    ),
    [
      {
        command: './venv/bin/python|--expose-gc|./app.js',
        maxMemory: 300,
        drainTimeout: 9,
        restartDelayMs: 7,
        instanceVariable: 'ID',
        incrementedVariable: 'N',
        logs: { outFile: './o.log' },
        ignoreWatch: ['dist', 'tmp'],
      },
      { command: 'node|-a|./dist/main.js', port: 'own' },
    ],
    /no effect: nodeArgs\n.*cannot send 'ready'/,
  ],
  [
    'a camel-case key that pm2 reads too late',
    ...js("{ script: 'app.js', execMode: 'cluster', appendEnvToName: true, env: { PORT: 3000 } }"),
    [{ name: 'app', listen: LOOPBACK }],
    /appendEnvToName; the name gets no suffix/,
  ],
  [
    'values that only pm2 can follow',
    ...js(
      "{ script: 'app.js', log_file: true, watch: true, ignore_watch: [/dist/, 'tmp'], watch_options: { followSymlinks: false } }",
    ),
    [{ ignoreWatch: ['tmp'] }],
    /followSymlinks has no effect.*\n.*only paths and glob patterns.*\n.*log_file needs a path/,
  ],
  [
    'scripts that are named like a package manager',
    ...js(
      "{ script: 'npm-stats.js', wait_ready: true }, { script: 'yarn.js', shutdown_with_message: true }, { script: 'tools/bin/npm-cli.js', shutdown_with_message: true }",
    ),
    [{ readyTimeoutMs: 3_000 }, { stopsByMessage: true }, { stopsByMessage: false }],
    /^.*app npm-cli: it gets SIGINT instead of the message 'shutdown'.*$/,
  ],
  [
    'log files',
    ...js(
      "{ script: 'app.js', cwd: 'server/..', instances: 2, exec_mode: 'fork', output: 'logs/out.log', error: '/dev/null', log: 'all.log', log_date_format: 'HH:mm' }, { script: 'bot.py', instances: 2, combine_logs: true, err_file: 'e.log', out_file: '/dev/stdout', log_type: 'json' }, { script: 'run.sh', out_file: 'o.log', disable_logs: true }",
    ),
    [
      {
        logs: {
          outFile: './logs/out.log',
          combinedFile: './all.log',
          dateFormat: 'HH:mm',
          numbersFiles: true,
        },
      },
      {
        logs: expect.toSatisfy(
          logs => JSON.stringify(logs) === '{"errorFile":"./e.log","isJson":true,"numbersFiles":false}',
        ),
      },
      expect.not.objectContaining({ logs: expect.anything() }),
    ],
  ],
  [
    'zeros, which pm2 takes for its defaults',
    ...app('kill_timeout: 0, wait_ready: true, listen_timeout: 0, restart_delay: 0'),
    [{ drainTimeout: 1_600, readyTimeoutMs: 3_000 }],
  ],
  [
    'settings that differ from pm2',
    ...app(
      "pid_file: 'a.pid', treekill: false, expBackoffRestartDelay: 100, watch: [], interpreter: 'tools/node', exec_mode: 'cluster', env: { PM2_KILL_SIGNAL: 'SIGTERM' }",
    ),
    [{ name: 'app' }],
    /grows to 30 s; no pid file is written; a stop always ends.*\n.*PM2_KILL_SIGNAL has no effect.*\n.*its interpreter runs the script.*\n.*an empty watch list/,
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
  const file = js("{ script: 'app.js' }, { script: 'bot.py', autorestart: false, out_file: {} }")
  expect(await read(...file, { only: ['app'] })).toMatchObject({
    apps: [{ name: 'app' }],
    warnings: [expect.stringContaining('env_production')],
  })
  await expect(read(...file, { only: ['web'] })).rejects.toThrow("has no app 'web'; its apps are app, bot")
})

const WEB = "script: 'app.js', instances: 2, env: { PORT: 3000, A: 1, B: 1 }, env_production: { B: 3 }"
const DEPLOY = 'deploy: { production: { env: { A: 2, B: 2 } } }'

test.each([
  ['no settings', `apps: [{ ${WEB} }]`],
  ['a retired key beside apps', `apps: [{ ${WEB} }], conclave: { defaults: '0.10' }`],
  [
    'retired keys',
    `apps: [{ ${WEB}, conclave: { defaults: '0.10', open_stdin: true, preferDeployEnv: true } }]`,
  ],
])('ecosystem - a file with %s gets the defaults', async (_, keys) => {
  const { apps, warnings } = await read('a.config.js', `module.exports = { ${keys}, ${DEPLOY} }`)
  expect(apps).toMatchObject([{ connectedPath: '/.conclave/connected', startOffline: true }])
  expect(apps[0].variables).toEqual({ PORT: '3000', A: '2', B: '3' })
  expect(warnings).toEqual([expect.stringContaining('no effect: deploy')])
})

test('ecosystem - keys and flags turn each default off', async () => {
  const off = 'connectedPath: false, rollback: false'
  const other = "{ script: 'bot.py', conclave: { startOffline: true } }"
  const text = `module.exports = { apps: [{ ${WEB}, conclave: { ${off} } }, ${other}], ${DEPLOY} }`
  const { apps, warnings } = await read('a.config.js', text, { startOffline: false })
  expect(apps).toMatchObject([{ connectedPath: false, rollback: false }, { startOffline: true }])
  expect([apps[0].startOffline, apps[1].connectedPath, warnings.length]).toEqual([undefined, undefined, 1])
})

test('ecosystem - refuses a PORT under deploy that two apps would share', async () => {
  const other = "{ script: 'bot.py', env: { PORT: 8000 } }"
  const text = `module.exports = { apps: [{ ${WEB} }, ${other}], deploy: { production: { env: { PORT: 80 } } } }`
  await expect(read('a.config.js', text)).rejects.toThrow('app and bot have the PORT 80')
})

test.each([
  ["instances: 1, out_file: 'api-8002.log'", undefined, ['./api-8001-0.log', './api-8002-0.log']],
  ["instances: 1, out_file: 'api-8002.log'", ['app'], ['./api-8001-0.log']],
  ["instances: 1, log_file: 'api.log'", undefined, ['./api-8001-0.log', './api-0.log']],
  ["out_file: 'api-0.log'", undefined, ['./api-8001-0.log', './api-0.log']],
  ["out_file: 'api-8002.log'", undefined, ['./api-0.log', './api-8002.log']],
  ["instances: 1, out_file: 'bot-8002.log'", undefined, ['./api-0.log', './bot-0.log']],
])('ecosystem - api-8001.log beside an app with %s and --only %s gives %s', async (keys, only, paths) => {
  const file = js(
    `{ script: 'app.js', instances: 1, out_file: 'api-8001.log' }, { script: 'bot.py', ${keys} }`,
  )
  const { apps } = await read(...file, { only })
  expect(apps.flatMap(({ logs }: { logs: object }) => pathsOf(logs, { place: 0, isError: false }))).toEqual(
    paths,
  )
})

test("ecosystem - a caller's variables reach only what the file reads or dotenv would set", async () => {
  const text = `process.env.DATABASE ??= 'from dotenv'
    module.exports = { script: 'app.js', env: { KEY: process.env.KEY } }`
  const callerVariables = { KEY: 'new', DATABASE: 'exported', OTHER: 'unread' }
  const { apps } = await read('a.config.js', text, { callerVariables })
  expect(apps[0].variables).toEqual({ KEY: 'new', DATABASE: 'exported' })
})

test("ecosystem - the file's error shows no value of the caller", async () => {
  const reading = read('a.config.js', 'throw new Error(`bad key ${process.env.KEY}`)', {
    callerVariables: { KEY: 'hunter2' },
  })
  await expect(reading).rejects.toThrow(/a\.config\.js cannot be loaded \(line 1\): bad key \$KEY$/)
})

test.each([
  [{}, 'conclave: { listen: PORT_NUMBER }'],
  [{ '.env': '\uFEFF# web\r\nexport PORT="4000" # public\r\n' }, 'conclave: { listen: 4000 }'],
  [{ '.env': 'PORT=65536' }, 'conclave: { listen: PORT_NUMBER }'],
])('ecosystem - with %j, replicas without a PORT get the advice %s', async (files, line) => {
  const { apps } = await read(...app('instances: 2'), {}, files)
  expect(apps[0].unreachableAdvice).toContain(line)
})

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
  [...app("conclave: { defaults: '0.9' }"), 'app app: conclave.defaults is no longer an option'],
  [
    'a.yml',
    'conclave:\n  defaults: 0.10\napps:\n  - script: app.js',
    'conclave.defaults is no longer an option',
  ],
  ['a.yml', 'conclave:\n  listen: 80\napps:\n  - script: app.js', 'conclave.listen belongs into an app'],
  [...app('conclave: { openStdin: false }'), 'conclave.openStdin is no longer an option'],
  [...app('conclave: { preferDeployEnv: false }'), 'conclave.preferDeployEnv is no longer an option'],
  [...app("cronRestart: '0 3 * * *'"), 'cron_restart is not supported'],
  [...app('maxMemoryRestart: 512'), 'a number means bytes'],
  [...app("restart_delay: 'soon'"), 'restart_delay must be a number of milliseconds'],
  [...app('out_file: {}'), 'out_file must be a string'],
  [...app("time: 'often'"), 'time must be true or false'],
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
