import { HUB_VERSIONS, type HubAnswer, type HubRefusal } from '@conclave/client'
import { CONCLAVE_VERSION, hashOfToken, isRecord, refusalOfRelease, weaknessOf } from '@conclave/core'
import type { HubSecret } from '../access/secrets.ts'

export type Admission =
  | { readonly answer: HubAnswer & { readonly refusal?: undefined }; readonly secret: HubSecret }
  | { readonly answer: { readonly refusal: HubRefusal }; readonly secret?: undefined }

/** Answers an application's first message. A client without a secret does not even learn the versions. */
export function admit(
  hello: unknown,
  secrets: readonly HubSecret[],
  revokedHashes: readonly string[] = [],
): Admission {
  const refuse = (code: string, message: string, isRevoked?: true): Admission => ({
    answer: { refusal: { code, message, isRevoked } },
  })
  const { name, secret: given, versions, release } = isRecord(hello) ? hello : {}
  // The time of this comparison tells only about hashes.
  const sha256 = typeof given === 'string' ? hashOfToken(given) : undefined
  const secret = secrets.find(each => each.sha256 === sha256 && each.name === name)
  if (secret === undefined)
    return refuse(
      'AUTH_FAILED',
      'the hub does not know the name and the secret of this URL; the secret may be revoked',
      revokedHashes.some(each => each === sha256) || undefined,
    )
  // A preset hash does not show how good its secret is.
  const weakness = weaknessOf(given as string)
  if (weakness !== undefined) return refuse('AUTH_FAILED', `the secret '${secret.name}' is weak: ${weakness}`)
  const tooOld = refusalOfRelease('the application', release)
  if (tooOld !== undefined) return refuse(tooOld.code, tooOld.message)
  const version = HUB_VERSIONS.findLast(each => Array.isArray(versions) && versions.includes(each))
  if (version === undefined)
    return refuse(
      'HUB_VERSION',
      `the hub speaks only version ${HUB_VERSIONS.join(' and ')} of its protocol; upgrade it`,
    )
  return {
    answer: {
      version,
      release: CONCLAVE_VERSION,
      grant: { name: secret.name, scope: secret.scope, queues: secret.queues },
    },
    secret,
  }
}
