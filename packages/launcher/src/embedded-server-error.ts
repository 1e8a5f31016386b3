import { ConclaveError } from '@conclave/core'

/** The embedded server could not start. The message comes from the server. */
export class EmbeddedServerError extends ConclaveError {
  override readonly name = 'EmbeddedServerError'
  constructor(message: string, cause?: unknown) {
    super(message, { code: 'EMBEDDED_SERVER', cause })
  }
}
