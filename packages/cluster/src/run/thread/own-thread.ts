// What a host does only in a thread of its own. Handlers share their thread with an application, which must not notice them.

import { crashOf } from '../../base/tasks/task-abort.ts'
import { describeThrown } from '../../base/tasks/task-error.ts'
import type { ThreadData, ThreadMessage } from '../thread-messages.ts'
import { currentAttempt } from './current-attempt.ts'
import { markPrograms } from './mark-programs.ts'
import type { TaskOutput } from './task-output.ts'

type Send = (message: ThreadMessage) => void

/** Attributes output and programs to attempts. Call this before the user's modules load, which may keep the functions that it replaces. */
export function captureThread({ programMark }: ThreadData, output: TaskOutput, send: Send): void {
  output.capture('stdout', currentAttempt)
  output.capture('stderr', currentAttempt)
  markPrograms(currentAttempt, ({ id }) => {
    send({ type: 'program', id })
    return `${programMark}${id}`
  })
}

/** Attributes crashes to attempts. Call this when the modules have loaded. Until then, an uncaught error ends the thread. */
export function catchCrashes(output: TaskOutput, send: Send): void {
  const onUncaught = (thrown: unknown, isRejection: boolean): void => {
    const attempt = currentAttempt()
    const error = describeThrown(thrown)
    if (attempt?.isRunning === true) attempt.forcedEnding ??= crashOf(error)
    else if (attempt !== undefined)
      output.log(attempt, `uncaught after the end of the task: ${error.stack ?? error.message}`)
    send({ type: 'uncaught', error, isRejection, origin: attempt?.origin })
  }
  // A program with its own handlers expects that such errors do no harm.
  const isAlone = (name: string): boolean => process.listenerCount(name) === 1
  process.prependListener(
    'uncaughtException',
    error => isAlone('uncaughtException') && onUncaught(error, false),
  )
  process.prependListener('unhandledRejection', error => {
    if (!isAlone('unhandledRejection')) return
    // Without any handler for rejections, Node.js would call the program's handler for exceptions.
    if (isAlone('uncaughtException')) onUncaught(error, true)
    else process.emit('uncaughtException', error as Error)
  })
  process.on('exit', () => {
    const attempt = currentAttempt()
    if (attempt !== undefined) send({ type: 'exiting', id: attempt.id })
  })
}
