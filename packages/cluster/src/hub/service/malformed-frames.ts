import { isCommand, type Frame, type ItemStatus } from '../../queues/model/messages.ts'
import { MALFORMED_ADD } from '../../queues/model/limits.ts'
import { itemCheckFor } from '../protocol/message-shapes.ts'

const BESIDE_MALFORMED = 'the hub has refused another part of the same batch'

/**
 * Returns the answer to a frame with a malformed item. No item of that frame is applied, and each add gets
 * the status `full`. Producers send such adds again, but give up the malformed adds.
 */
export function notesOnMalformed(frame: Frame, lines: readonly string[]): ItemStatus[] | undefined {
  const isWellFormed = itemCheckFor(frame)
  const { items } = frame
  if (items.every((item, at) => isWellFormed(item, lines[at]))) return undefined
  return items.map((item, at): ItemStatus => {
    const isValid = isWellFormed(item, lines[at])
    if (item !== null && isCommand(item))
      return [at, 'refused', isValid ? BESIDE_MALFORMED : 'it is malformed']
    return [at, 'full', isValid ? BESIDE_MALFORMED : MALFORMED_ADD]
  })
}
