import type { ControlRequest } from '../model/control.ts'
import type { Shelving } from '../shelf/shelving.ts'
import { applyToTargets, discardShelves, removeQueue } from './bulk-actions.ts'
import { answerChange } from './changing.ts'
import { resolveAddress } from './own-ids.ts'
import type { QueueState } from './queue-state.ts'

export function answerControl(state: QueueState, shelving: Shelving, request: ControlRequest): unknown {
  switch (request.type) {
    case 'resolve': {
      const found = resolveAddress(state, request.address, { atMs: state.ports.now() })
      return typeof found === 'number' ? found : undefined
    }
    case 'change':
      return answerChange(state, request)
    case 'apply':
      return applyToTargets(state, shelving, request)
    case 'discardShelves':
      return discardShelves(state, shelving, request)
    case 'removeQueue':
      return removeQueue(state, shelving, request)
  }
}
