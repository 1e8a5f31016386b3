import { describeIssue, type SchemaIssue } from './standard-schema.ts'

const MAX_ISSUES = 5
const MAX_REASON_CHARS = 500
/** Zod, Valibot and ArkType append the value like this, sometimes shortened or converted. */
const QUOTED_VALUE = /(?:[\s,:]+(?:but )?received\b| \(was\b).*/gis

/** Says why a schema has rejected a value, without quoting the value: it may be a secret with a stricter ACL. */
export function rejectionReason(issues: readonly SchemaIssue[], value: unknown): string {
  const texts = leavesOf(value).filter(leaf => typeof leaf === 'string')
  const reasons = issues.slice(0, MAX_ISSUES).map(({ message, path = [] }) => {
    const field = path.reduce<unknown>(
      (part, step) => Reflect.get(Object(part) as object, typeof step === 'object' ? step.key : step),
      value,
    )
    // The numbers of other fields stay, because they often equal a limit that the message names.
    const secrets = [
      ...texts,
      ...texts.map(text => JSON.stringify(text).slice(1, -1)),
      ...leavesOf(field).map(String),
    ]
    return describeIssue({ message: without(secrets, String(message).replace(QUOTED_VALUE, '')), path })
  })
  return reasons.join('; ').slice(0, MAX_REASON_CHARS)
}

function leavesOf(value: unknown): (string | number)[] {
  if (typeof value === 'string' || typeof value === 'number') return [value]
  return typeof value === 'object' && value !== null ? Object.values(value).flatMap(leavesOf) : []
}

function without(secrets: readonly string[], message: string): string {
  const quoted = secrets.filter(secret => secret.trim() !== '' && message.includes(secret))
  for (const secret of quoted.sort((a, b) => b.length - a.length)) {
    message = message.replaceAll(secret, (_match, at: number, text: string) => {
      const isPartOfWord = /[a-z\d]/i.test(text.charAt(at - 1) + text.charAt(at + secret.length))
      return isPartOfWord ? secret : '…'
    })
  }
  return message
}
