import { codeOf, type Cancellation } from '@conclave/core'
import { CallLostError } from '../../calls/call-errors.ts'
import type { CallRequest } from '../../calls/caller.ts'
import type { CallAttempt } from '../../calls/caller-events.ts'
import { ONCE, type HubRequests } from './hub-requests.ts'

/** Lets the hub call a node. If that hub is lost, the next hub asks the same node for the answer, before it uses another attempt. */
export async function callThroughHub(
  requests: HubRequests,
  { task, input, attempts, timeoutMs }: Pick<CallRequest, 'task' | 'input' | 'attempts' | 'timeoutMs'>,
  cancellation: Cancellation,
): Promise<unknown> {
  for (let usedAttempts = 0; usedAttempts < attempts;) {
    const request = { task, input, attempts: attempts - usedAttempts, usedAttempts, timeoutMs }
    let place = undefined as CallAttempt | undefined
    const onItem = (item: CallAttempt): void => void (place = item)
    try {
      return await requests.ask('call', [request], {
        cancellation,
        isPatient: true,
        isResumable: true,
        mayRepeat: ONCE.mayRepeat!,
        onItem,
      })
    } catch (error) {
      if (codeOf(error) !== 'HUB_UNREACHABLE') throw error
    }
    usedAttempts = place?.attempt ?? usedAttempts + 1
    try {
      if (place !== undefined)
        return await requests.ask('call.adopt', [task, place, timeoutMs], {
          cancellation,
          isPatient: true,
          isResumable: true,
        })
    } catch (error) {
      if (codeOf(error) !== 'CALL_LOST') throw error
    }
  }
  throw new CallLostError(
    task,
    attempts,
    `the last attempt at '${task}' is lost: the hub was restarted, or this process was without a connection for too long`,
  )
}
