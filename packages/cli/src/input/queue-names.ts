import { InvalidArgumentError } from 'commander'

/** An unset variable in a script gives an empty text, which must not pass as a name. */
export function queueName(text: string): string {
  if (text === '' || text.includes('/')) throw new InvalidArgumentError('It must be a name without /.')
  return text
}

export function taskKey(text: string): string {
  if (text === '') throw new InvalidArgumentError('It must not be empty.')
  return text
}
