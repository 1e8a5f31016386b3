// Any application may protect its znodes with an access list. The operator must still be able to change them, so the hub's own
// servers have a superuser, and the hub authenticates each connection of an operator as that user. Backups and restores
// use that user too.

import { createHash } from 'node:crypto'
import type { AuthInfo } from '@conclave/client'
import { JuteWriter, OpCode, SpecialXid } from '@conclave/protocol'

const USER = 'super'

/** The server's setting `superDigest` for this password. */
export function superDigestOf(password: string): string {
  return `${USER}:${createHash('sha1').update(`${USER}:${password}`).digest('base64')}`
}

export function superuserOf(password: string): AuthInfo {
  return { scheme: 'digest', auth: `${USER}:${password}` }
}

export function superuserRequest(password: string): Buffer {
  const writer = new JuteWriter()
  for (const field of [0, SpecialXid.auth, OpCode.auth, 0]) writer.int32(field)
  for (const text of ['digest', `${USER}:${password}`]) writer.string(text)
  writer.patchInt32(0, writer.length - 4)
  return writer.detach()
}
