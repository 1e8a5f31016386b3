// A Bloom filter in base64. Shelves store it, so these functions must never change.

import type { Fingerprint } from '../catalogue/fingerprints.ts'

const DIGITS = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/'
const DIGIT_BITS = 6
/** These two numbers give about one false positive in 3,000. */
const DIGITS_PER_KEY = 3
const BITS_SET_PER_KEY = 8
/** A shorter filter errs more often. */
const MIN_DIGITS = 32

export function encodeKeyFilter(fingerprints: readonly Fingerprint[]): string {
  const digits = new Uint8Array(Math.max(MIN_DIGITS, DIGITS_PER_KEY * fingerprints.length))
  for (const fingerprint of fingerprints)
    for (let round = 0; round < BITS_SET_PER_KEY; round++) {
      const bit = bitOf(fingerprint, round, digits.length)
      digits[Math.floor(bit / DIGIT_BITS)]! |= 1 << (bit % DIGIT_BITS)
    }
  return Array.from(digits, digit => DIGITS[digit]).join('')
}

export function mayContain(filter: string, fingerprint: Fingerprint): boolean {
  for (let round = 0; round < BITS_SET_PER_KEY; round++) {
    const bit = bitOf(fingerprint, round, filter.length)
    if ((DIGITS.indexOf(filter[Math.floor(bit / DIGIT_BITS)]!) & (1 << (bit % DIGIT_BITS))) === 0)
      return false
  }
  return true
}

function bitOf(fingerprint: Fingerprint, round: number, digits: number): number {
  const mixed = Math.imul((fingerprint >>> 0) + Math.imul(round, 0x9e3779b1), 0x85ebca6b)
  return (Math.imul(mixed ^ (mixed >>> 15), 0xc2b2ae35) >>> 8) % (digits * DIGIT_BITS)
}
