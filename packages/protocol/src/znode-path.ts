import { UsageError } from '@conclave/core'

const EMPTY_PATH = 'a path must not be empty'

/**
 * Returns why a string cannot be the path of a znode, or `undefined` if it can. The rules are those of
 * ZooKeeper's `PathUtils.validatePath`. With `sequential`, the path may end in `/`, because a number follows.
 */
export function pathProblem(path: string, sequential: boolean = false): string | undefined {
  if (typeof path !== 'string') return 'a path must be a string'
  const checked = sequential ? path + '1' : path
  if (checked.length === 0) return EMPTY_PATH
  if (checked.charCodeAt(0) !== 0x2f) return 'a path must start with /'
  if (checked.length === 1) return undefined
  if (checked.charCodeAt(checked.length - 1) === 0x2f) return 'a path must not end with /'
  let nameStart = 1
  for (let i = 1; i <= checked.length; i++) {
    const code = i === checked.length ? 0x2f : checked.charCodeAt(i)
    if (code === 0x2f) {
      const length = i - nameStart
      if (length === 0) return `a path must not contain // (at character ${i})`
      if (checked.charCodeAt(nameStart) === 0x2e) {
        if (length === 1) return `a path must not contain the name . (at character ${nameStart})`
        if (length === 2 && checked.charCodeAt(nameStart + 1) === 0x2e)
          return `a path must not contain the name .. (at character ${nameStart})`
      }
      nameStart = i + 1
    } else if (isForbidden(code)) {
      return `a path must not contain U+${code.toString(16).padStart(4, '0')} (at character ${i})`
    }
  }
  return undefined
}

/**
 * Whether a character is a control character, a surrogate, private, or one of the non-characters at the end
 * of the plane.
 */
function isForbidden(code: number): boolean {
  return (
    code <= 0x1f || (code >= 0x7f && (code <= 0x9f || (code >= 0xd800 && code <= 0xf8ff) || code >= 0xfff0))
  )
}

/** Returns the parent of a path. The root is its own parent. */
export function parentPath(path: string): string {
  const slash = path.lastIndexOf('/')
  return slash <= 0 ? '/' : path.slice(0, slash)
}

/** Returns the last name of a path. It is empty for the root. */
export function baseName(path: string): string {
  return path.slice(path.lastIndexOf('/') + 1)
}

/** Returns the path of a child with this name. Throws `UsageError` if the parent is empty: the child would lie in the root. */
export function childPath(parent: string, name: string): string {
  if (parent === '') throw new UsageError(EMPTY_PATH)
  return parent === '/' ? `/${name}` : `${parent}/${name}`
}

/**
 * Returns the sequence number (a signed 32-bit value) at the end of a name, or `undefined` if there is none. A
 * hyphen is a sign only after another separator: `lock--2147483647` is negative, `lock-2147483647` is positive.
 */
export function sequenceOf(name: string): number | undefined {
  const digits = /(?<=^|[-_])-(?:\d{9}|[1-9]\d{9})$|\d{10}$/.exec(name)?.[0]
  const sequence = Number(digits)
  return sequence === (sequence | 0) ? sequence : undefined
}

/**
 * Compares two sequence numbers by serial arithmetic. The order stays right when the numbers wrap around from
 * 2147483647 to -2147483648, as long as the numbers in use lie within half the range.
 */
export function compareSequences(a: number, b: number): number {
  return (a - b) | 0
}

/**
 * Formats a sequence number like the server: Java's `%010d`. So a negative number is `-` and at least nine
 * digits.
 *
 * @internal
 */
export function formatSequence(sequence: number): string {
  return sequence < 0 ? `-${String(-sequence).padStart(9, '0')}` : String(sequence).padStart(10, '0')
}
