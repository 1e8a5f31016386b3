// The process that starts a program under a lease, and ends it in time. It is a process of its own, because the holder of
// the lease may be killed or stopped while the program runs.

import { spawn, type ChildProcess } from 'node:child_process'
import { MachineRunner, nodeClock, processGroups } from '@conclave/core'
import { prepareWindows } from '@conclave/host/windows/windows-groups'
import { GuardMachine, type GuardEffect, type GuardEvent } from './guard-machine.ts'
import { systemMs, type GuardSettings, type GuardMessage, type LeaseMessage } from './messages.ts'
import { startProblemOf, startProgram } from './start-program.ts'

/** Timers do not count the time of a suspended machine. The guard notices a suspension this soon after its end. */
const WALL_CLOCK_LOOK_MS = 100

prepareWindows()
const [settings = '', command = '', ...args] = process.argv.slice(2)
const { isForeground, graceMs, untilMs, ...initial } = JSON.parse(settings) as GuardSettings
let { untilWallMs } = initial

// The holder forwards these signals to the program. The guard stays until all processes of the program have exited.
for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT', 'SIGTSTP'] as const) process.on(name, () => {})

const runner = new MachineRunner<GuardEvent, GuardEffect>(
  new GuardMachine({ graceMs, untilMs }),
  { ...nodeClock, nowMs: systemMs },
  { run, wakeEvent: () => ({ type: 'wake', isGroupAlive: signalGroup(0) }) },
)
const program = startProgram(command, args, { isForeground, beforeRun: startDeputy })
let groupId = 0
let exitCode = 0
let deputy: ChildProcess | undefined

program.groupId.then(
  id => {
    groupId = id
    tell({ type: 'started', groupId })
    process.on('message', (message: LeaseMessage) => {
      untilWallMs = message.untilWallMs
      runner.step({ type: 'leased', untilMs: message.untilMs })
      lookAtWallClock()
    })
    setInterval(lookAtWallClock, WALL_CLOCK_LOOK_MS).unref()
    process.on('disconnect', () => runner.step({ type: 'holderGone' }))
    runner.step({ type: 'leased', untilMs })
    void program.exitCode.then(code => {
      exitCode = code
      tell({ type: 'programEnded' })
      runner.step({ type: 'programEnded' })
    })
  },
  (error: unknown) => {
    tell({ type: 'notStarted', code: startProblemOf(error) })
    leave()
  },
)

function lookAtWallClock(): void {
  // Keep this order. A delay between the two readings must not shorten the lease.
  const leftMs = untilWallMs - Date.now()
  runner.step({ type: 'shortened', untilMs: systemMs() + leftMs })
}

/** `killall -9 node` kills both this process and the holder. The deputy then reads EOF, and kills the program's group. */
function startDeputy(id: number): void {
  // Windows ends a group with its owner.
  if (!processGroups().hasSignals) return
  deputy = spawn('sh', ['-c', 'read line || kill -s KILL -- "-$0"', String(id)], {
    stdio: ['pipe', 'ignore', 'ignore'],
    detached: true,
  })
  // The program is protected without a shell, too.
  deputy.on('error', () => {}).stdin!.on('error', () => {})
}

function run(effect: GuardEffect): void {
  if (effect.type === 'signal') {
    signalGroup(effect.name)
    // A stopped process handles SIGTERM only after it continues.
    signalGroup('SIGCONT')
    return
  }
  tell({ ...effect, exitCode })
  leave()
}

function signalGroup(signal: NodeJS.Signals | 0): boolean {
  return processGroups().signal(groupId, signal)
}

function tell(message: GuardMessage): void {
  // The event `disconnect` reports the end of the holder.
  if (process.connected) process.send!(message, undefined, undefined, () => {})
}

/** The open channel would keep this process alive. */
function leave(): void {
  deputy?.stdin!.end('\n')
  if (process.connected) process.disconnect()
}
