import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { forShell } from '@conclave/core'
import { EmbeddedServerProcess, eventually, killAtExit, temporaryFolder } from '@conclave/testing'
import { ZooKeeper } from 'conclave'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { AWKWARD_ZNODE_NAMES, TERMINAL_CONTROL } from '../../support/awkward-names.ts'
import { BIN } from '../../support/conclave.ts'

// Real shells on a pseudo-terminal, which `script` provides.

const shells = fileURLToPath(new URL('../../../.cache/shells', import.meta.url))
const NAMES = AWKWARD_ZNODE_NAMES.filter(name => !TERMINAL_CONTROL.test(name))

let server: EmbeddedServerProcess
let zk: ZooKeeper

beforeAll(async () => {
  server = await EmbeddedServerProcess.start()
  zk = await ZooKeeper.connect(server.connectString)
  for (const [i, name] of NAMES.entries()) await zk.ensurePath(`/${i}/${name}`)
})

afterAll(async () => {
  await zk.close()
  await server.close()
})

/** Runs a command on a terminal. Its `conclave` completes, but only records the last word of any other call. */
function openTerminal(command: string) {
  const folder = temporaryFolder()
  const wrapper = `#!/bin/sh
case $1 in complet*) exec ${forShell(process.execPath)} ${forShell(BIN)} "$@" ;; esac
for last; do :; done
printf '%s\\n' "$last" >>calls`
  writeFileSync(join(folder.path, 'conclave'), wrapper, { mode: 0o755 })
  writeFileSync(join(folder.path, 'calls'), '')
  const PATH = [folder.path, join(shells, 'bin'), process.env['PATH']].join(delimiter)
  const env = { PATH, HOME: folder.path, TERM: 'xterm', LANG: 'C.UTF-8', SHELL: '/bin/sh' }
  const child = spawn('script', ['-qfec', command, '/dev/null'], { cwd: folder.path, env })
  const forget = killAtExit(child.pid!)
  const closed = once(child, 'close')
  let screen = ''
  child.stdout.setEncoding('utf8').on('data', (text: string) => (screen += text))
  return {
    path: folder.path,
    closed,
    screen: () => screen,
    calls: () => readFileSync(join(folder.path, 'calls'), 'utf8').split('\n').slice(0, -1),
    type: (keys: string) => child.stdin.write(keys),
    async [Symbol.asyncDispose]() {
      // The shell ends when its terminal hangs up.
      child.kill('SIGKILL')
      await closed
      forget()
      await folder.remove()
    },
  }
}

function zshSetup() {
  const modules = readdirSync(join(shells, 'usr/lib'), { recursive: true, encoding: 'utf8' }).find(path =>
    path.endsWith('zsh/complete.so'),
  )!
  return `module_path=(${forShell(join(shells, 'usr/lib', modules, '../..'))}); fpath=(${forShell(shells)}/usr/share/zsh/functions/**/*(/))`
}

const SHELLS = {
  bash: () => ['bash --norc -i', 'source <(conclave completion bash)'],
  zsh: () => [
    'zsh -f',
    `${zshSetup()}; zmodload zsh/zle; exec 2>&1; setopt zle; autoload compinit; compinit -uD; source <(conclave completion zsh)`,
  ],
  fish: () => ['fish', 'conclave completion fish | source'],
}

for (const [name, start] of Object.entries(SHELLS))
  test(
    `terminal - the tab key of ${name} completes every name, and runs none`,
    { tags: ['shells'] },
    async () => {
      const [command = '', setup = ''] = start()
      await using terminal = openTerminal(command)
      const enter = async (keys: string) => {
        const { length } = terminal.calls()
        terminal.type(`${keys}\n`)
        await eventually(() =>
          expect(terminal.calls(), terminal.screen().slice(-500)).toHaveLength(length + 1),
        )
        return terminal.calls().at(-1)
      }
      await enter(`${setup}; conclave ready`)
      const complete = (typed: string) => enter(`conclave zk -c ${server.connectString} get ${typed}\t`)
      for (const [i, name] of NAMES.entries()) expect(await complete(`/${i}/`)).toBe(`/${i}/${name}`)
      for (const [name, typed] of [
        ['two words', String.raw`two\ w`],
        ['a=b:c@d', 'a=b:'],
      ] as const) {
        const i = NAMES.indexOf(name)
        expect(await complete(`/${i}/${typed}`)).toBe(`/${i}/${name}`)
      }
      expect(existsSync(join(terminal.path, 'MARK'))).toBe(false)
    },
  )

test('terminal - the tab key of bash goes on within quotes', { tags: ['shells'] }, async () => {
  await using terminal = openTerminal('bash --norc -i')
  terminal.type('source <(conclave completion bash)\n')
  const expected: string[] = []
  for (const name of [`both ' and "`, "';touch MARK;'", '$(touch MARK)', '!!', 'ends with \\']) {
    for (const quote of ["'", '"']) {
      const parent = `/${NAMES.indexOf(name)}/`
      terminal.type(`conclave zk -c ${server.connectString} get ${quote}${parent}\t\n`)
      expected.push(parent + name)
      await eventually(() => expect(terminal.calls(), terminal.screen().slice(-500)).toEqual(expected))
    }
  }
})

test('terminal - the data of a znode cannot control it', { tags: ['shells'] }, async () => {
  await zk.create('/data', '\u001b[2Jred\n\tb\u009b')
  const command = [process.execPath, BIN, 'zk', '-c', server.connectString, 'get', '/data']
  await using terminal = openTerminal(command.map(forShell).join(' '))
  await terminal.closed
  expect(terminal.screen()).toBe('\\x1b[2Jred\r\n\tb\\x9b\r\n')
})

test(
  "terminal - the tab key of 'conclave zk' completes a name with a space",
  { tags: ['shells'] },
  async () => {
    await zk.ensurePath('/typed/two words')
    await zk.setData('/typed/two words', 'found\u001b')
    await using terminal = openTerminal(
      [process.execPath, BIN, 'zk', '-c', server.connectString].map(forShell).join(' '),
    )
    // Node.js takes a tab for text unless it arrives alone.
    for (const [shown, keys] of [
      ['> ', 'get /typed/t'],
      ['get /typed/t', '\t'],
      ["two words'", '\r'],
      ['found\\x1b', 'quit\r'],
    ] as const) {
      await eventually(() => expect(terminal.screen()).toContain(shown))
      terminal.type(keys)
    }
    expect(await terminal.closed).toEqual([0, null])
  },
)
