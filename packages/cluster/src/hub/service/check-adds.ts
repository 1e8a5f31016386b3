import { isCount, UsageError } from '@conclave/core'
import { MAX_FRAME_ITEMS } from '../../queues/client/outbox.ts'
import { BATCH_BYTES, jsonBytes } from '../../queues/model/limits.ts'
import type { Frame } from '../../queues/model/messages.ts'
import { checkByRules } from '../../base/tasks/option-rules.ts'
import { OWN_ID } from '../../base/tasks/own-id.ts'
import { kindOf, QUEUED_TASK_RULES } from '../../base/tasks/queue-options.ts'
import type { TaskPlacing } from '../../base/tasks/step-request.ts'
import { decodeValue } from '../../base/tasks/value-encoding.ts'
import { inputOwnerOf } from '../../storage/values/queued-owner.ts'
import { decodeReference, isLarge, isReference } from '../../storage/values/value-reference.ts'
import { MAX_HUB_VALUE_BYTES } from './value-handlers.ts'

/** The largest inline input has room for its options. */
const MAX_FRAME_BYTES = 1.25 * BATCH_BYTES
const RULES = { ...QUEUED_TASK_RULES, id: OWN_ID, callTimeoutMs: QUEUED_TASK_RULES.timeoutMs }

/**
 * Repeats the checks of `queue.add`, and throws if one fails. The leader relies on them: it writes a frame into the log of all queues as it is.
 */
export function checkAdds(frame: Frame, lines: readonly string[]): void {
  const { producer, number, firstId, kinds, items } = frame
  const bytes = lines.reduce((sum, line) => sum + Buffer.byteLength(line), jsonBytes(frame))
  demand([producer, number, firstId].every(isCount), 'numbers')
  demand(items.length <= MAX_FRAME_ITEMS && kinds.length <= items.length && bytes <= MAX_FRAME_BYTES, 'size')
  for (const { queue, task, ...options } of kinds) {
    checkByRules('add', options, RULES)
    const kind = kindOf(queue, task, options)
    demand('attempts' in options && Object.keys(options).every(name => name in kind), 'options')
  }
  for (const [index, item] of items.entries()) {
    const [kind, placing = {}] = (Array.isArray(item) ? item : [item]) as [unknown, TaskPlacing?]
    const { atMs, expiresAtMs, ownId: id, trace = '', inputOwner, ...options } = placing
    demand(isCount(kind) && kind < kinds.length, 'kind')
    demand(
      typeof trace === 'string' && (atMs === undefined || (typeof atMs === 'number' && atMs >= 0)),
      'options',
    )
    const [at, expiresAt] = [atMs, expiresAtMs].map(ms => (ms === undefined ? undefined : new Date(ms)))
    const given = { ...options, id, at, expiresAt }
    checkByRules('add', given, RULES)
    checkInput(lines[index]!, inputOwner)
  }
}

/** The name of an upload is random, so nobody can refer to the upload of another. */
function checkInput(line: string, inputOwner: string | undefined): void {
  demand(!isLarge(line) && isReference(line) === (inputOwner !== undefined), 'input')
  if (inputOwner === undefined) return void decodeValue(line)
  const { owner, hash, bytes, places } = decodeReference(line)
  demand(owner === inputOwner && owner.startsWith(inputOwnerOf('')), 'upload')
  demand(typeof hash === 'string' && /^[\da-f]{64}$/.test(hash), 'reference')
  demand(
    isCount(bytes) && bytes <= MAX_HUB_VALUE_BYTES && places.every(({ port }) => isCount(port)),
    'reference',
  )
}

function demand(isValid: boolean, part: string): void {
  if (!isValid) throw new UsageError(`a frame of adds is invalid in its ${part}`)
}
