import { randomBytes, randomUUID } from 'node:crypto'
import type { Random } from '../random.ts'

/** The random numbers of Node.js. `bytes` is cryptographically secure. `float` is not, so never use it for secrets. */
export const nodeRandom: Random = {
  bytes: length => randomBytes(length),
  float: () => Math.random(),
  uuid: () => randomUUID(),
}
