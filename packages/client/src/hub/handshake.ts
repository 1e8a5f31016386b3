import { createHash, type KeyObject } from 'node:crypto'
import { codeOf } from '@conclave/core'

/** The versions of the hub's protocol that this release speaks. A later release keeps the earlier versions. @internal */
export const HUB_VERSIONS: readonly number[] = [1]

/** The scopes of tokens, and `work` for applications. From `figures` on, each allows what the earlier scopes allow. @internal */
export const HUB_SCOPES = ['add', 'figures', 'read', 'work', 'operate'] as const

/** @internal */
export type HubScope = (typeof HUB_SCOPES)[number]

/** What the holder of a secret may do. @internal */
export interface HubGrant {
  readonly name: string
  readonly scope: HubScope
  /** Only with the scope `add`. */
  readonly queues?: readonly string[] | undefined
}

/** An application's first message. It follows the check of the hub's key. @internal */
export interface HubHello {
  readonly versions: readonly number[]
  /** The application's release. 0.10.0 names none. */
  readonly release?: string
  readonly name: string
  readonly secret: string
}

/** @internal */
export type HubAnswer =
  | {
      readonly version: number
      /** The hub's release. 0.10.0 names none. */
      readonly release?: string
      readonly grant: HubGrant
      readonly hasPeers?: boolean
      readonly refusal?: undefined
    }
  | { readonly refusal: HubRefusal }

/** Why the hub has ended a tunnel or a stream. @internal */
export interface HubRefusal {
  readonly code: string
  readonly message: string
  /** The secret will never work again. */
  readonly isRevoked?: true | undefined
}

/** Whether trying again is useless until somebody changes the URL or the hub. @internal */
export function isHubMismatch(error: unknown): boolean {
  return ['AUTH_FAILED', 'WRONG_HUB_KEY', 'HUB_VERSION', 'OLD_RELEASE'].includes(codeOf(error) ?? '')
}

/** @internal */
export function pinOf(publicKey: KeyObject): string {
  return createHash('sha256')
    .update(publicKey.export({ type: 'spki', format: 'der' }))
    .digest('base64url')
}
