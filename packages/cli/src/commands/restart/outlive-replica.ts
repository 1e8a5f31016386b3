// A deployment hook inside an app runs `restart`, which then stops the hook's own replica with all its processes. So the command
// runs again outside the replica, and the first process only waits for it. If the first process goes, the second learns from the
// agent whether a restart has stopped the replica. Only then does it continue. Any other loss interrupts it, which rolls back.

import { spawn } from 'node:child_process'
import {
  AGENT_LINK_VARIABLE,
  connectSealed,
  environmentWithoutOwner,
  exitCodeOf,
  nodeClock,
  processGroups,
  type AgentNotice,
  type ReplicaReport,
} from '@conclave/core'
import { Exit, ExitCode } from '../../exit.ts'
import { environmentWithoutFiles } from '../../input/env-file.ts'
import { interrupt, interruptSignal } from '../../interrupt.ts'
import { say } from '../../terminal/output.ts'

/** Marks the second process, and has the link to the replica's agent. Under its usual name, the agent would end our session. */
const LINK_VARIABLE = 'CONCLAVE_CALLER_LINK'
/** The agent sends its verdict before its signal, but the two arrive on different connections. */
const VERDICT_DELAY_MS = 200

/** Whether a replica has started this command. */
export function isInReplica(): boolean {
  return (process.env[AGENT_LINK_VARIABLE] ?? process.env[LINK_VARIABLE]) !== undefined
}

/** Runs `work` in a process that survives the caller's replica, if there is such a replica. */
export async function outliveReplica(work: () => Promise<void>): Promise<void> {
  const link = process.env[AGENT_LINK_VARIABLE]
  // Windows ends all descendants of a replica.
  if (link !== undefined && processGroups().hasSignals) return runOutside(link)
  const handedLink = process.env[LINK_VARIABLE]
  if (handedLink !== undefined && process.send !== undefined) followCaller(handedLink)
  return work()
}

async function runOutside(link: string): Promise<void> {
  const child = spawn(process.execPath, [...process.execArgv, ...process.argv.slice(1)], {
    detached: true,
    env: { ...environmentWithoutFiles(environmentWithoutOwner()), [LINK_VARIABLE]: link },
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
  })
  interruptSignal().addEventListener(
    'abort',
    () => void (child.connected && child.send('interrupt', () => {})),
  )
  const exitCode = await new Promise<number>((resolve, reject) => {
    child.on('error', reject)
    child.on('exit', (code, signal) => resolve(code ?? exitCodeOf(signal!)))
    // The replica cannot end before this process has.
    child.on('message', () => resolve(exitCodeOf('SIGTERM')))
  })
  if (exitCode !== ExitCode.ok) throw new Exit(exitCode)
}

function followCaller(link: string): void {
  let isReplaced = false
  // The reader of this output ends with the replica.
  process.stderr.on('error', () => {})
  const agent = connectSealed(link, message => {
    const notice = message as AgentNotice
    // A leader may exit as soon as a restart has asked it to hand over.
    isReplaced ||=
      notice.type === 'handOver' || (notice.type === 'verdict' && notice.verdict.isReplaced === true)
  })
  agent?.socket.unref()
  agent?.send({ type: 'subscribe' } satisfies ReplicaReport)
  interruptSignal()
  const decide = (): void => {
    if (!isReplaced) return interrupt()
    if (!process.connected) return
    say("The restart has stopped this command's replica, and continues in the background.")
    process.send!('continues', undefined, undefined, () => {})
  }
  const onCallerLost = (): void => void nodeClock.setTimer(VERDICT_DELAY_MS, decide)
  process.once('message', onCallerLost).once('disconnect', onCallerLost)
  if (!process.connected) onCallerLost()
}
