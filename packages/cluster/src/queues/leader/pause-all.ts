import { applyFenced } from '../../base/znodes/apply-fenced.ts'
import type { Term } from '../../base/znodes/duty.ts'
import type { TaskId } from '../../base/tasks/task-id.ts'
import type { Ledger } from '../ledger/ledger.ts'
import type { Command, Frame } from '../model/messages.ts'
import type { QueueService } from './queue-service.ts'

/**
 * Pauses all queues as a restore has asked, and then removes that request. Call this before any worker is
 * linked. `producer` is a number that no producer has.
 */
export async function pauseAll(
  { zk, layout, lease }: Term,
  service: QueueService,
  { ledger, producer }: { readonly ledger: Ledger; readonly producer: number },
): Promise<void> {
  const items = [...ledger.catalogue.queues.keys()].map((queue): Command => ({
    type: 'configure',
    queue,
    changes: { isPaused: true },
    by: 'restore',
  }))
  const frame: Frame = { producer, number: 1, firstId: producer as TaskId, kinds: [], items }
  service.machine.addFromInbox(
    frame,
    items.map(() => ''),
    ledger.atMs,
  )
  service.flushSoon()
  await new Promise<void>(resolve => service.machine.whenDurable(resolve))
  await applyFenced(zk, lease.check, [{ op: 'delete', path: layout.queues.pauseAll }])
}
