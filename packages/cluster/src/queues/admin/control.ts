// This folder serves operators. `answerControl` routes their changes to `changing.ts` for one task, and to
// `bulk-actions.ts` for many. `Inspection` reports statistics and single tasks, and `search/` finds tasks.

import type { ControlRequest } from '../model/control.ts'
import type { Shelving } from '../rules/cold/shelving.ts'
import { applyToTargets, discardShelves, removeQueue } from './bulk-actions.ts'
import { answerChange } from './changing.ts'
import { resolveAddress } from '../rules/cold/name-lookup.ts'
import { audit } from '../rules/tasks/actions.ts'
import { endHolds } from '../rules/tasks/postponing.ts'
import type { QueueState } from '../state/queue-state.ts'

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
    case 'endHolds': {
      const queue = state.ledger.catalogue.queues.get(request.queue)
      if (queue === undefined) return true
      state.log.beginGroup()
      endHolds(state, queue, { key: request.key })
      audit(state, { by: request.by, action: 'queue.endWaits', subject: queue.name })
      return true
    }
    case 'removeQueue':
      return removeQueue(state, shelving, request)
  }
}
