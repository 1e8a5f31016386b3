import { sleep, type Clock } from '../clock.ts'
import { codeOf } from '../errors.ts'

const IN_USE = new Set<string | undefined>(['EPERM', 'EACCES', 'EBUSY'])
const MAX_TRIES = 100
const PAUSE_MS = 17

/** Windows refuses to replace a file while a reader or a virus scanner has it open. Repeats the action for about two seconds. */
export async function repeatWhileInUse(clock: Clock, action: () => Promise<void>): Promise<void> {
  for (let tries = 1; ; tries++) {
    try {
      return await action()
    } catch (error) {
      if (tries === MAX_TRIES || !IN_USE.has(codeOf(error))) throw error
    }
    await sleep(clock, PAUSE_MS)
  }
}
