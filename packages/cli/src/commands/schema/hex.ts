import { z } from 'zod'

/** A zxid, a fencing token or the id of a session. JSON has no 64-bit integers. */
export const Hex = z
  .string()
  .regex(/^0x[0-9a-f]+$/)
  .describe('A number of 64 bits in hexadecimal, with 0x.')

export const Count = z.int().min(0)
