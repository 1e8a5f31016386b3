import { createHash } from 'node:crypto'
import { appendFileSync } from 'node:fs'

/** Writes down that it has run with this text. */
export function digest({ file, text }) {
  appendFileSync(file, `${createHash('sha256').update(text).digest('hex')}\n`)
}

export const twice = text => text + text
