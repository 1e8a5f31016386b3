import { availableMemory } from '@conclave/core'
import { warn } from '../terminal/output.ts'
import { megabytes } from './quantities.ts'

/** Reads a size in megabytes. Warns if no process here can reach that limit, as when the user has meant bytes. */
export function memoryLimit(flag: string): (text: string) => number {
  return text => {
    const limitMb = megabytes(text)
    const availableMb = Math.floor(availableMemory() / 2 ** 20)
    const hint = /[a-z]/i.test(text) ? '' : '; a number without a unit means megabytes'
    if (limitMb > availableMb)
      warn(`${flag} ${text} limits nothing, because this machine has ${availableMb} MB of memory${hint}.`)
    return limitMb
  }
}
