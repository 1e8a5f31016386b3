import { messageOf } from '@conclave/core'
import type { Inquiry } from '../../diagnosis/inquiry.ts'

/** Settles like a check. If the check fails or stalls, the inquiry notes `what` as not checked. Rejects only at Ctrl-C. */
export async function attempt<T>(inquiry: Inquiry, what: string, check: Promise<T>): Promise<T | undefined> {
  try {
    return await inquiry.unlessStalled(what, check)
  } catch (error) {
    inquiry.signal.throwIfAborted()
    inquiry.notChecked.push(`${what}: ${messageOf(error)}`)
    return undefined
  }
}
