import { randomBytes } from 'node:crypto'
import { HUB_SCOPES, type HubGrant, type HubScope } from '@conclave/client'
import { hashOfToken, UsageError, weaknessOf } from '@conclave/core'

/** @internal */
export interface HubSecret extends HubGrant {
  readonly sha256: string
  /** It comes from the hub's settings, and goes when they no longer have it. */
  readonly isPreset?: true
}

const NAME = /^[\w.-]{1,64}$/
const HASHED = /^sha256=([\da-f]{64})$/i

/** The prefix lets scanners for secrets find it. @internal */
export function newSecret(): string {
  return `conclave_${randomBytes(24).toString('base64url')}`
}

/** Quotes nothing, because a secret may stand in the wrong place. */
export function problemOfGrant({ name, scope, queues = [] }: HubGrant): string | undefined {
  if (!NAME.test(name)) return 'needs a name of up to 64 letters, digits and _ . -'
  if (!HUB_SCOPES.includes(scope)) return `needs one of the scopes ${HUB_SCOPES.join(', ')}`
  if (scope !== 'add')
    return queues.length === 0 ? undefined : "has queues, which only the scope 'add' can be limited to"
  return queues.length > 0 && queues.every(queue => /^[^/*]+$/.test(queue))
    ? undefined
    : 'needs the exact names of its queues'
}

/**
 * Reads entries such as `app:work:sha256=HASH` and `shop:add=mails+orders:SECRET`, between commas or spaces. Throws `UsageError`.
 *
 * @internal
 */
export function parsePresets(text: string, place: string): HubSecret[] {
  const secrets: HubSecret[] = []
  for (const entry of text.split(/[\s,]+/).filter(each => each !== '')) {
    const refuse = (problem: string | undefined): void => {
      if (problem !== undefined) throw new UsageError(`entry ${secrets.length + 1} of ${place} ${problem}`)
    }
    const [, name = '', scope, queues, given = ''] = /^([^:]*):([^:=]*)(?:=([^:]*))?:(.+)$/.exec(entry) ?? []
    if (scope === undefined) refuse('must have the form NAME:SCOPE:sha256=HASH, or NAME:SCOPE:SECRET')
    const grant = { name, scope: scope as HubScope, queues: queues?.split('+') }
    const hash = HASHED.exec(given)?.[1]?.toLowerCase()
    refuse(problemOfGrant(grant))
    if (hash === undefined && /^sha256/i.test(given)) refuse('needs 64 hexadecimal digits after sha256=')
    const weakness = hash === undefined ? weaknessOf(given) : undefined
    refuse(weakness && `is weak: ${weakness}; 'conclave hub init' makes good secrets`)
    const sha256 = hash ?? hashOfToken(given)
    if (secrets.some(each => each.name === name || each.sha256 === sha256))
      refuse('has the name or the secret of an earlier entry')
    secrets.push({ ...grant, sha256, isPreset: true })
  }
  return secrets
}

/** @internal */
export function formatPresets(secrets: readonly HubSecret[]): string {
  return secrets
    .map(
      ({ name, scope, queues, sha256 }) =>
        `${name}:${scope}${queues?.length ? `=${queues.join('+')}` : ''}:sha256=${sha256}`,
    )
    .join(',')
}
