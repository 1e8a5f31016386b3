import type { TaskError } from '../../base/tasks/task-error.ts'

const MAX_NAME_CHARS = 100
const MAX_MESSAGE_CHARS = 300

const ADDRESS = /[\w.+-]{1,64}@[\w-]+(?:\.[\w-]+)+/g
const UUID = /\b[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}\b/gi
/** A word with a digit in it. */
const TOKEN = /[a-z]*\d[a-z\d]*/gi
const HTTP_STATUS = /^[45]\d\d$/
const BEFORE_STATUS = /(?:^|\b(?:https?|status|code|error|returned|answered|responded|with|got))\W*$/i
const AFTER_STATUS = /^ [A-Z][a-z]/

/**
 * Returns the name and the first line of an error, with `#` for the numbers, ids and addresses in it. So the
 * failures of different tasks fall into one group. A status of HTTP stays, because a 500 and a 409 have
 * different causes.
 */
export function errorPatternOf({ name, message }: TaskError): string {
  const line = message.slice(0, 2 * MAX_MESSAGE_CHARS).split('\n', 1)[0]!
  const plain = line.replace(ADDRESS, '#').replace(UUID, '#')
  const pattern = plain.replace(TOKEN, (token: string, at: number) => {
    const isStatus =
      HTTP_STATUS.test(token) &&
      (BEFORE_STATUS.test(plain.slice(0, at)) || AFTER_STATUS.test(plain.slice(at + token.length)))
    return isStatus ? token : '#'
  })
  const whole = `${name.slice(0, MAX_NAME_CHARS)}: ${pattern.slice(0, MAX_MESSAGE_CHARS)}`
  // Patterns appear in URLs and arguments, which allow no lone surrogates or control characters.
  return whole.replace(/[\p{Cs}\p{Cc}]/gu, ' ').trim()
}
