import { UsageError } from '@conclave/core'
import { isHubUrl, parseHubUrl } from '../hub/hub-url.ts'
import { parseConnectString } from './connect-string.ts'
import type { ConnectTarget } from './host-provider.ts'

/** Matches a text in quotes. They may be curly, because word processors and chat programs change them. */
const QUOTED = /^(?:(['"`])([^]*)\1|[‘“]([^]*)[’”])$/
const OPEN_QUOTE = /^\\?['"`‘“]|^conclave:\/\/.*['"`’”]$/i
/** These parts of a URL would pass for a host or a chroot, and then appear in errors. */
const URL_PARTS = /^[^/]*(?:@|(?<!:):\/|\/\/)|[?&]key=/
const PLACEHOLDER = /^(?:\$|\{\{|<|%\w+%)/

/** Removes the quotes and the white space around a setting. Docker's `--env-file` keeps both. @internal */
export function unquote(setting: string): string {
  const text = setting.trim()
  const [, , straight, inner = straight] = QUOTED.exec(text) ?? []
  return inner === undefined ? text : unquote(inner)
}

/**
 * Returns the connect string that a user has written. Throws `UsageError`, whose message shows no secret. `place` names a
 * variable or a file, whose text the message never quotes.
 *
 * @internal
 */
export function parseConnectSetting(setting: string, place?: string): string {
  const text = unquote(setting)
  const refusal = (problem: string): UsageError =>
    new UsageError(`${place ?? 'the connect string'} ${problem}`)
  if (/^(?:embedded:|dns-srv:\/\/.)/.test(text)) return text
  if (text === '') throw refusal('is empty: name a hub or servers, or remove it')
  if (OPEN_QUOTE.test(text)) throw refusal('has a stray quote: remove the quotes, and any comment')
  if (/^(?:export\s+)?\w+=/.test(text)) throw refusal('begins with NAME=: keep only the text after that')
  if (PLACEHOLDER.test(text) && !text.includes(','))
    throw refusal('is a placeholder that nothing has replaced')
  const unknownForm = 'is neither host:port, nor embedded:DIR, nor a URL that begins with conclave://'
  if (!isHubUrl(text) && URL_PARTS.test(text)) throw refusal(unknownForm)
  try {
    if (isHubUrl(text)) parseHubUrl(text)
    else parseConnectString(text)
    return text
  } catch (error) {
    if (place === undefined) throw error
    throw refusal(isHubUrl(text) ? `is invalid: ${(error as Error).message}` : unknownForm)
  }
}

/** Like `parseConnectSetting`, for a target that may be an object. @internal */
export function checkedTarget(target: ConnectTarget): ConnectTarget {
  return typeof target === 'string' ? parseConnectSetting(target) : target
}
