import { inspect } from 'node:util'
import { silentLogger, type LogFields, type Logger } from '../logger.ts'

const SECRET_NAME =
  /(?:password|passwd|passphrase|[-_]pass|pwd|secret|(?<!fencing.?)token|signature|credential|authorization|cookie|(?:api|access|private|secret)[-_]?key|_key|[?&](?:key|sig))s?/i
const SECRET_SETTING = new RegExp(
  String.raw`(${SECRET_NAME.source}["']?\s*[=:]\s*)(?:"[^"]*"|'[^']*'|(?:Basic |Bearer |Token |ApiKey )?[^\s&;,]+)`,
  'gi',
)

/** Warns even if the program has no logger. @internal */
export function warnAloud(logger: Logger, message: string, fields?: LogFields): void {
  if (logger === silentLogger) process.emitWarning(message + describeFields(fields), 'ConclaveWarning')
  else logger.log('warn', message, fields)
}

/** Returns the fields as a suffix for a message, without credentials. @internal */
export function describeFields(fields: LogFields = {}): string {
  const parts = Object.entries(fields)
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => `${name} ${SECRET_NAME.test(name) ? '***' : redact(value)}`)
  return parts.length === 0 ? '' : ` [${parts.join(', ')}]`
}

/** Hides credentials, because a field may quote an error of the user's code, such as a database driver's. */
function redact(value: unknown): string {
  return (typeof value === 'string' ? value : inspect(value))
    .replace(/\s+/g, ' ')
    .replace(/:\/\/\S*@/g, '://***@')
    .replace(SECRET_SETTING, '$1***')
}
