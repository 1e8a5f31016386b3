// The body of a task thread. It loads the user's modules, and then runs the attempts that its node gives it.

import { parentPort, workerData } from 'node:worker_threads'
import { RelayedClock } from './clock-relay.ts'
import {
  UNSETTLED_AWAIT_CODE,
  type ClockNews,
  type HoldRequest,
  type ThreadCommand,
  type ThreadData,
  type ThreadMessage,
} from './thread-messages.ts'
import { AttemptHost } from './thread/attempt-host.ts'
import { LoadedTasks } from './thread/load-tasks.ts'
import { captureThread, catchCrashes } from './thread/own-thread.ts'
import { ThreadResources } from './thread/resources.ts'

const port = parentPort!
const data = workerData as ThreadData
const send = (message: ThreadMessage | HoldRequest): void => port.postMessage(message)

const tasks = new LoadedTasks()
const clock = data.hasTestClock ? new RelayedClock(send) : undefined
const host = new AttemptHost({ ...data, tasks, send, clock, resources: new ThreadResources() })
captureThread(data, host.output, send)
// Without an exit code of ours, Node.js 22 and newer would blame the next `await` on standard error.
const onIdle = (): void => void (process.exitCode ??= UNSETTLED_AWAIT_CODE)
process.on('beforeExit', onIdle)
const loaded = await tasks.load(data)
process.off('beforeExit', onIdle)
if (loaded.type === 'loaded') {
  if (data.isShared) host.showHolders()
  catchCrashes(host.output, send)
  // An earlier listener would keep the thread alive while a top-level await never settles.
  port.on('message', (command: ThreadCommand | ClockNews) =>
    command.type === 'clock' ? clock?.onNews(command) : host.perform(command),
  )
}
send(loaded)
