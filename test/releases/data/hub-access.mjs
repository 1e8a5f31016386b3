// The key and the secrets of the hubs in the data folders. They are public, and protect nothing.

import { createECDH, createHash, createPrivateKey, createPublicKey } from 'node:crypto'

/** The private number of this key is 1. */
const number = Buffer.from('1'.padStart(64, '0'), 'hex')
const curve = createECDH('prime256v1')
curve.setPrivateKey(number)
const point = curve.getPublicKey()
const [d, x, y] = [number, point.subarray(1, 33), point.subarray(33)].map(each => each.toString('base64url'))
const key = createPrivateKey({ key: { kty: 'EC', crv: 'P-256', d, x, y }, format: 'jwk' })
const PIN = createHash('sha256')
  .update(createPublicKey(key).export({ type: 'spki', format: 'der' }))
  .digest('base64url')

export const HUB_KEY = key.export({ type: 'pkcs8', format: 'der' }).toString('base64url')
export const secretOf = name => `public-test-secret-of-${name}`
/** The preset with which the release has begun. It is revoked in the data. */
export const SETUP_ACCESS = `setup:operate:sha256=${createHash('sha256').update(secretOf('setup')).digest('hex')}`
/** The servers keep the absolute path of a shared store. This path leads to `store` in the working folder of each hub. */
export const SHARED_STORE = '/proc/self/cwd/store'

/** This flag of Node.js gives a process the host name that the data folders contain. */
export const AS_WRITER = `--import=data:text/javascript,${encodeURIComponent(
  "import os from 'node:os'; import { syncBuiltinESMExports } from 'node:module'; os.hostname = () => 'writer'; syncBuiltinESMExports()",
).replaceAll("'", '%27')}`

export function urlOf(name, [address, ...others]) {
  const also = others.length === 0 ? '' : `&also=${others.join()}`
  return `conclave://${name}:${secretOf(name)}@${address}?key=${PIN}${also}`
}
