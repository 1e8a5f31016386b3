import type { HubGrant } from '@conclave/client'

/** With the name of a secret, this fits into an actor. */
const MAX_CLAIMED_CHARS = 130

/** The hub vouches for the name of the secret. The application only claims the rest. */
export function actorOf({ name }: HubGrant, claimed: unknown): string {
  return typeof claimed === 'string' ? `${name} (${claimed.slice(0, MAX_CLAIMED_CHARS)})` : name
}
