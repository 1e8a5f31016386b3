import { isRecord, messageOf } from '@conclave/core'
import { findSelf, parsePeers } from './peer-list.ts'
import { parseSecrets } from './peer-secret.ts'
import { PeerTalk, type Failure } from './peer-talk.ts'

const REMEDY = "correct that on the hub's machine, and start the hub again"

/** Gives an error the cause and the remedy that the other hubs show for it. */
export function withFailure<E extends Error>(error: E, failure: Failure): E {
  return Object.assign(error, { failure })
}

/** Tells the other hubs why this hub ends, so that `status` has the cause on every machine. Never rejects. @internal */
export async function tellFailure(
  given: { readonly peers: string; readonly secret: string | undefined; readonly self: string | undefined },
  port: number,
  error: unknown,
): Promise<void> {
  const { failure = { cause: messageOf(error), remedy: REMEDY } }: { failure?: Failure } = isRecord(error)
    ? error
    : {}
  try {
    const peers = parsePeers(given.peers, port)
    const self = await findSelf(peers, given.self || undefined)
    await new PeerTalk(peers, self, parseSecrets(given.secret)).tell(failure)
  } catch {
    // These settings are the reason for the end, and the hub cannot reach its peers without them.
  }
}
