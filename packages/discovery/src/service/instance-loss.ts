import type { RequestContext } from '../provider/service-fetch.ts'
import type { Address } from '../provider/service-request.ts'
import type { ServiceInstance } from '../service-instance.ts'
import { encodeAddress } from './leader-address.ts'
import type { UnreadyInstances } from './unready-instances.ts'

/**
 * Returns a function that tells whether the instance at this address is lost: it is neither listed nor unready, and has
 * announced no departure. An instance that this process has never seen does not count as lost.
 */
export function watchInstanceLoss(
  address: Address,
  loading: Promise<RequestContext>,
  unready: UnreadyInstances,
): () => boolean {
  const wanted = encodeAddress(address)
  let context: RequestContext | undefined
  let lastSeen: ServiceInstance | undefined
  const isLost = (): boolean => {
    if (context === undefined) return false
    // A crashed predecessor at the same address stays listed until its session expires, so take the newest instance.
    const [present] = [...context.known(), ...unready.standIns]
      .filter(instance => encodeAddress(instance) === wanted)
      .sort((a, b) => b.registeredAtMs - a.registeredAtMs)
    lastSeen = present ?? lastSeen
    return present === undefined && lastSeen !== undefined && !context.mayHaveDeparted(lastSeen)
  }
  Promise.all([loading, unready.load()]).then(
    ([loaded]) => {
      context = loaded
      // Note the instance now, because it may be gone at the first check of a call.
      isLost()
    },
    // Without the lists, calls wait until their timeout.
    () => {},
  )
  return isLost
}
