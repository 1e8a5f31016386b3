import { ConclaveError, messageOf } from '@conclave/core'
import { encodeValue, type ValueEncoding } from './value-encoding.ts'

/** One input of a job cannot be submitted. Nothing was submitted. */
export class JobInputError extends ConclaveError {
  override readonly name = 'JobInputError'
  /** The index of the rejected input. */
  readonly index: number
  constructor(index: number, reason: string, cause?: unknown) {
    super(`input ${index} of the job ${reason}`, { code: 'JOB_INPUT', cause })
    this.index = index
  }
}

/** Throws `JobInputError` for an input that would not arrive intact. */
export function encodeInput(input: unknown, index: number, encoding: ValueEncoding | undefined): string {
  if (input === undefined && encoding !== 'rich')
    throw new JobInputError(index, 'is undefined, which JSON cannot say')
  try {
    return encodeValue(input, 'input', encoding)
  } catch (error) {
    throw new JobInputError(index, `cannot be written as JSON: ${messageOf(error)}`, error)
  }
}
