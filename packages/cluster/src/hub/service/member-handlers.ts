import { isCount, UsageError } from '@conclave/core'
import { registryWithoutProviders } from '@conclave/discovery'
import { childPath } from '@conclave/protocol'
import { Candidates } from '../../base/members/candidates.ts'
import { PartitionTokens } from '../../partitions/partition-tokens.ts'
import { DirectRoute } from '../../queues/client/direct-route.ts'
import type { QueueSource } from '../../queues/client/leader-connection.ts'
import { MAX_BLOCK_IDS } from '../../queues/client/registration.ts'
import { inputOwnerOf } from '../../storage/values/queued-owner.ts'
import { isHubNode, WORKERS_SERVICE } from '../../base/znodes/layout.ts'
import { untilAnswered } from '../../base/znodes/until-answered.ts'
import { isRegistration } from '../protocol/message-shapes.ts'
import type { HandlersOf, HubCall } from './requests.ts'
import type { Seats } from './seats.ts'

/** Creates the znodes of producers and workers in the sessions of their seats. */
export function memberHandlers(
  source: QueueSource,
  seats: Seats,
): HandlersOf<'queues.' | 'worker.' | 'partition.'> {
  const { zk, layout } = source
  const own = new DirectRoute(source)
  const candidates = new Candidates(zk, layout)
  const tokens = new PartitionTokens(zk, layout)
  const routeOf = ({ seat }: HubCall): DirectRoute => new DirectRoute({ ...source, zk: seat().zk })
  return {
    'queues.exist': () => own.hasQueues(),
    'queues.prepare': ({ signal }) => untilAnswered(zk, () => own.prepare(), signal),
    'queues.unserved': () => own.whyUnserved({ isOpen: false, failure: undefined }),
    async 'queues.register'(call, count) {
      if (!isCount(count) || count < 1 || count > MAX_BLOCK_IDS)
        throw new UsageError('a producer cannot have so many ids')
      return routeOf(call).register(count, call.signal)
    },
    async 'queues.upload'(call, owner) {
      if (!owner.startsWith(inputOwnerOf(''))) throw new UsageError('an upload has another kind of name')
      return routeOf(call).beginUpload(owner, call.signal)
    },
    async 'queues.release'(call, name) {
      if (await owns(call, layout.queues.producer(name))) routeOf(call).release(name)
    },
    async 'worker.register'(call, { id = '', address, payload }) {
      if (!isRegistration(payload)) throw new UsageError('the description of the worker is malformed')
      const seat = call.seat()
      const known = seat.workers.get(id)
      if (known !== undefined) return (await known).update(payload)
      if (isHubNode(id) || seats.hasWorker(id))
        throw new UsageError(`a node '${id}' is in this cluster already; choose another id`)
      const registering = registryWithoutProviders(seat.zk, layout.root).register({
        serviceName: WORKERS_SERVICE,
        id,
        address,
        payload,
      })
      seats.addWorker(seat, id, registering)
      await registering
    },
    async 'worker.unregister'(call, id) {
      const seat = call.seat()
      const registering = seat.workers.get(id)
      seats.removeWorker(seat, id)
      if (registering !== undefined) return (await registering).unregister()
      // The worker has registered through an earlier connection, and closes before it has done so again.
      const path = childPath(layout.workers, id)
      if (await owns(call, path)) await seat.zk.delete(path)
    },
    'worker.officeToken': () => candidates.officeToken(),
    async 'partition.token'({ signal }, { path }) {
      // The counter must not follow a number that an application has named.
      const stat = path.startsWith(`${layout.partitions}/`) ? await zk.exists(path) : null
      return stat === null ? undefined : tokens.take({ path, fencingToken: stat.mzxid }, signal)
    },
  }
}

/** Whether the caller's seat has created this znode. */
async function owns({ seat }: HubCall, path: string): Promise<boolean> {
  const { zk } = seat()
  return (await zk.exists(path))?.ephemeralOwner === zk.sessionId
}
