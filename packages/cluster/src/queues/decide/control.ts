import type { ControlRequest } from '../model/control.ts'
import { applyToTargets, removeQueue, selectTargets } from './bulk-actions.ts'
import { answerChange } from './changing.ts'
import { resolveAddress } from './own-ids.ts'
import type { QueueState } from './queue-state.ts'

export function answerControl(state: QueueState, request: ControlRequest): unknown {
  switch (request.type) {
    case 'resolve': {
      const found = resolveAddress(state, request.address, { atMs: state.ports.now() })
      return typeof found === 'number' ? found : undefined
    }
    case 'change':
      return answerChange(state, request)
    case 'select':
      return selectTargets(state, request)
    case 'apply':
      return applyToTargets(state, request)
    case 'removeQueue':
      return removeQueue(state, request)
  }
}
