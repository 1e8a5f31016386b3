import { hostname } from 'node:os'
import { eventually } from '@conclave/testing'
import { expect } from 'vitest'
import type { Project } from './project.ts'

/** One real use of a command. */
interface Use {
  readonly args: readonly string[]
  /** What appears on standard output or standard error once the command does its work. */
  readonly says: RegExp
  readonly isEndless?: boolean
  /** Default 0. */
  readonly exitCode?: number
}

const echo = ['--', 'echo', 'my program runs']
const ran = /my program runs/

/** A use of each command, in a project where `up` runs `tasks.ts` on the embedded server in `dataFolder`. */
export function usesOfCommands(dataFolder: string): Readonly<Record<string, Use>> {
  return {
    hub: { args: ['--data', 'hub-data', '--port', '0'], says: /The hub serves/, isEndless: true },
    run: { args: ['./tasks.ts#countWords', '--input', 'a.txt', '--nodes', '1'], says: /"words":1/ },
    call: { args: ['countWords', '--input', '"b.txt"'], says: /"words":2/ },
    up: { args: ['--nodes', '1', '--cluster', 'second'], says: /is the leader/, isEndless: true },
    join: { args: ['--tasks', './tasks.ts', '--cluster', 'third'], says: /leader/, isEndless: true },
    scale: { args: ['--reset'], says: /agent/ },
    drain: { args: ['--undo', hostname()], says: /was not drained/ },
    'declare-dead': { args: ['nobody', '--force'], says: /has no worker 'nobody'/, exitCode: 2 },
    secret: { args: ['rotate'], says: /secret|key/ },
    jobs: { args: ['list', '--json'], says: /\[/ },
    queues: { args: ['add', 'words', 'countWords', '--input', '"b.txt"', '--wait'], says: /"words":2/ },
    schedules: { args: ['set', 'yearly', '0 3 1 1 *', 'countWords'], says: /yearly/ },
    store: { args: ['show'], says: /has the store .*conclave-server\.store/ },
    repair: { args: [], says: /0 damaged records/ },
    backup: { args: ['words.backup'], says: /Saved cluster 'default'/ },
    restore: { args: ['words.backup', '--cluster', 'restored'], says: /under the name 'restored'/ },
    status: { args: [], says: /leader/ },
    nodes: { args: [], says: /worker/ },
    top: { args: [], says: /worker/ },
    dashboard: { args: ['--port', '0'], says: /http:\/\/127\.0\.0\.1:\d+/, isEndless: true },
    tokens: { args: ['add', 'ada', '--scope', 'read', '--file', 'tokens.json'], says: /conclave_/ },
    lock: { args: ['/lock', ...echo], says: ran },
    locks: { args: ['--json'], says: /[[{]/ },
    elect: { args: ['/election', ...echo], says: ran },
    schedule: { args: ['* * * * * *', '/schedule', ...echo], says: ran, isEndless: true },
    services: { args: ['register', 'web', '--port', '80', ...echo], says: ran },
    topics: { args: ['list', '--json'], says: /\[/ },
    config: { args: ['list', '--json'], says: /[[{]/ },
    zk: { args: ['ls', '/'], says: /conclave/ },
    downgrade: { args: ['0.10.0'], says: /is ready/ },
    doctor: { args: [], says: /server/i },
    server: {
      args: ['--data-dir', 'second-server', '--port', '0'],
      says: /127\.0\.0\.1:\d+/,
      isEndless: true,
    },
    ensemble: { args: ['init', '--hosts', 'zk1,zk2,zk3', '--out', 'ensemble', '--secure'], says: /ensemble/ },
    log: { args: [dataFolder], says: /\/conclave/ },
    snapshot: { args: [dataFolder], says: /^\/zookeeper /m },
    schema: { args: ['doctor'], says: /json-schema\.org/ },
    completion: { args: ['bash'], says: /complete/ },
    help: { args: ['run'], says: /Usage: conclave run/ },
    restart: { args: ['--trial', '0s'], says: /All replicas are replaced/ },
    logs: { args: [], says: /only a program with a --name has logs/, exitCode: 1 },
    stop: { args: ['web'], says: /no agent runs the program 'web'/, exitCode: 2 },
    start: { args: ['web'], says: /no agent runs the program 'web'/, exitCode: 2 },
    down: { args: ['web'], says: /Nothing to end/ },
    // The other commands have no password, so this one comes last.
    protect: { args: ['--cluster', 'restored', '--out', 'client.json'], says: /is protected/ },
  }
}

/** Runs a command until it has done its work. An endless command must then end properly. */
export async function expectToWork(project: Project, command: readonly string[], use: Use): Promise<void> {
  const program = project.start([...command, ...use.args])
  const output = (): string => program.stdout + program.stderr
  if (use.isEndless === true) {
    await eventually(() => !program.isRunning || use.says.test(output()))
    program.signal('SIGINT')
  }
  const { code } = await program.ended
  expect(output()).toMatch(use.says)
  expect(use.isEndless === true ? [0, 130] : [use.exitCode ?? 0], output()).toContain(code)
}
