import { randomBytes } from 'node:crypto'
import type { AuthInfo } from '@conclave/client'

/** The option `auth` with a random password of 256 bits. @internal */
export function newAuth(): readonly AuthInfo[] {
  return [{ scheme: 'digest', auth: `conclave:${randomBytes(32).toString('base64url')}` }]
}
