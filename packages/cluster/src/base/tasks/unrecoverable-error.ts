import { ConclaveError } from '@conclave/core'

/** A proxy can have an endless chain of prototypes. */
const MAX_BASE_CLASSES = 32

/** A task throws this error if another attempt would be useless. The task is then recorded as failed at once. */
export class UnrecoverableError extends ConclaveError {
  override readonly name = 'UnrecoverableError'
  constructor(message: string, cause?: unknown) {
    super(message, { code: 'UNRECOVERABLE', cause })
  }
}

/** The task module may have BullMQ's class, or another copy of ours. A minifier renames that copy, but keeps its code. */
export function extendsUnrecoverable(thrown: object): boolean {
  if (
    thrown instanceof UnrecoverableError ||
    Object.getOwnPropertyDescriptor(thrown, 'code')?.value === 'UNRECOVERABLE'
  )
    return true
  let prototype: object | null = Object.getPrototypeOf(thrown)
  for (let depth = 0; prototype !== null && depth < MAX_BASE_CLASSES; depth++) {
    if (prototype.constructor?.name === 'UnrecoverableError') return true
    prototype = Object.getPrototypeOf(prototype)
  }
  return false
}
