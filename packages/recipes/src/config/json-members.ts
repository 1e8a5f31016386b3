/** A field of an object or an element of an array, as its author has written it. */
export interface JsonMember {
  /** The name of the field, or the index of the element. */
  readonly key: string
  /** The white space before the value, with the name and the colon of a field. */
  readonly head: string
  readonly text: string
  /** The white space after the value. */
  readonly tail: string
}

/** Splits valid JSON at its outermost level, and parses no number. */
export function membersOf(json: string): JsonMember[] {
  const members: JsonMember[] = []
  let depth = 0
  let start = 0
  let valueStart = 0
  const endMember = (end: number): void => {
    const text = json.slice(valueStart, end).trim()
    const at = json.indexOf(text, valueStart)
    const key = String(valueStart === start ? members.length : JSON.parse(json.slice(start, valueStart - 1)))
    if (text !== '')
      members.push({ key, head: json.slice(start, at), text, tail: json.slice(at + text.length, end) })
    start = valueStart = end + 1
  }
  for (let i = 0; i < json.length; i++) {
    const char = json[i]
    if (char === '"') {
      while (json[++i] !== '"') if (json[i] === '\\') i++
    } else if (char === '{' || char === '[') {
      if (++depth === 1) start = valueStart = i + 1
    } else if (char === '}' || char === ']') {
      if (--depth === 0) endMember(i)
    } else if (depth === 1 && char === ':') valueStart = i + 1
    else if (depth === 1 && char === ',') endMember(i)
  }
  return members
}

/** The text of each member. Of two fields with one name the last counts, as in `JSON.parse`. */
export function textsOf(json: string): Map<string, string> {
  return new Map(membersOf(json).map(({ key, text }) => [key, text]))
}

/** Writes a parsed value. Parts that `json` has in the same place keep their text. */
export function spelledAs(json: string | undefined, value: unknown): string {
  const plain = JSON.stringify(value)
  if (json === undefined) return plain
  if (value === null || typeof value !== 'object') return JSON.parse(json) === value ? json : plain
  const texts = textsOf(json)
  const isArray = Array.isArray(value)
  const members = Object.entries(value).map(
    ([key, each]) => (isArray ? '' : `${JSON.stringify(key)}:`) + spelledAs(texts.get(key), each),
  )
  return isArray ? `[${members.join()}]` : `{${members.join()}}`
}

/** Whether two texts have the same value. Integers are compared with all their digits. */
export function isSameJson(one: string, other: string | undefined): boolean {
  if (other === undefined) return false
  const [a, b] = [one.trim(), other.trim()]
  if ([a, b].every(text => /^-?\d+$/.test(text))) return a === b
  if (!/^[[{]/.test(a) || a[0] !== b[0]) return JSON.parse(a) === JSON.parse(b)
  const [ours, theirs] = [textsOf(a), textsOf(b)]
  return ours.size === theirs.size && [...ours].every(([key, text]) => isSameJson(text, theirs.get(key)))
}
