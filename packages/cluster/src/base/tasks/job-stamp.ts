// A large value of a job is named after the job's id and its own hash, and a later job may have the same id and the same value.
// So the text ends with a stamp: the time of the submission, in spaces and tabs. JSON ignores white space, so all releases can read it.

/** Enough for the milliseconds of eight thousand years. */
export const STAMP_BYTES = 48

const STAMP = new RegExp(`^[ \\t]{${STAMP_BYTES}}$`)

/** A value has no stamp if it belongs to no job, or was stored before 0.4.0. */
export function stampOf(submittedAtMs: number | undefined): string {
  if (submittedAtMs === undefined) return ''
  const bits = BigInt.asUintN(STAMP_BYTES, BigInt(Math.trunc(submittedAtMs))).toString(2)
  return bits.padStart(STAMP_BYTES, '0').replaceAll('0', ' ').replaceAll('1', '\t')
}

/** Whether the value has the stamp of another submission. `tail` is the value, or its end. */
export function hasOtherStamp(tail: Uint8Array, submittedAtMs: number): boolean {
  const stamp = Buffer.from(tail.subarray(-STAMP_BYTES)).toString('latin1')
  return STAMP.test(stamp) && stamp !== stampOf(submittedAtMs)
}
