import { ConclaveError } from '@conclave/core'

/** The leader has been deposed, so its write was refused and changed nothing. */
export class DeposedError extends ConclaveError {
  override readonly name = 'DeposedError'
  constructor(cause: unknown) {
    super('this node leads no more, so its write was refused', { code: 'DEPOSED', cause })
  }
}
