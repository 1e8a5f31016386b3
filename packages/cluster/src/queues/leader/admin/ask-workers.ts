import { sleep, type Clock } from '@conclave/core'
import type { Request } from '../../model/messages.ts'
import type { TaskId } from '../../../base/tasks/task-id.ts'
import type { HeldTasks } from '../../machine/held-tasks.ts'

/** The caller repeats an action that a silent worker blocks, and must not spin. */
const REPEAT_MS = 50

export interface AskPorts {
  readonly held: HeldTasks
  readonly clock: Clock
  /** Resolves when the workers have said which tasks they have begun. */
  readonly askForStarts: () => Promise<void>
  /** Resolves when the workers have answered the recalls so far. */
  readonly recalled: () => Promise<void>
  /** The machine has effects. */
  readonly onChange: () => void
}

/**
 * Hides from a request that workers fetch tasks ahead. Before a read, the workers say what has begun. Before an
 * action, they also return what has not. The tasks of a silent worker stay held.
 */
export async function afterAskingWorkers(
  ports: AskPorts,
  request: Request,
  answer: () => Promise<void>,
): Promise<void> {
  const { held } = ports
  const ids =
    request.type === 'apply' ? request.targets.map(([id]) => id) : 'id' in request ? [request.id] : []
  const findHeld = (): TaskId | undefined => ids.find(id => id !== undefined && held.has(id))
  const queue = 'queue' in request ? request.queue : undefined
  // The waits of a task depend on what else has begun.
  const isBehindHeld = request.type === 'inspect' && held.countAgainst(request.id)
  if (findHeld() !== undefined || isBehindHeld || (showsStates(request) && held.existIn(queue)))
    await ports.askForStarts()
  const id = request.type === 'inspect' ? undefined : findHeld()
  if (id === undefined) return answer()
  const resume = held.recall(id)
  await ports.recalled()
  const isSilent = findHeld() !== undefined
  // The action takes effect before the dispatcher can hand the task out again.
  const answering = isSilent ? sleep(ports.clock, REPEAT_MS).then(answer) : answer()
  resume()
  ports.onChange()
  return answering
}

function showsStates({ type }: Request): boolean {
  return ['stats', 'list', 'search', 'count', 'select', 'backlogByKey', 'findByKey'].includes(type)
}
