import { Refusal } from '../../http/refusal.ts'

const MAX_LENGTH = 4_096
const MAX_DEPTH = 32

/** A string in either kind of quotes, a word or number, an operator, or any other character. */
const TOKEN = /"(?:[^"\\]|\\.)*"|`[^`]*`|-?\w+(?:\.\w+)*|[=!]=|\S/gu

export interface Comparison {
  readonly kind: 'equals' | 'contains' | 'empty'
  readonly selector: readonly string[]
  readonly value: string
  /** Differs from `not` for a list: `Checks.Status != passing` asks whether any check has another status. */
  readonly isNegated: boolean
}

export type Expression =
  | Comparison
  | { readonly kind: 'and' | 'or'; readonly operands: readonly Expression[] }
  | { readonly kind: 'not'; readonly operand: Expression }

/** Parses Consul's parameter `filter`. `not` binds tighter than `and`, and `and` tighter than `or`. Throws `Refusal`. */
export function parseFilter(text: string): Expression {
  if (text.length > MAX_LENGTH) throw new Refusal(400, `The filter may have ${MAX_LENGTH} characters`)
  return new Parser(text).whole()
}

class Parser {
  readonly #tokens: readonly RegExpExecArray[]
  #at = 0

  constructor(text: string) {
    this.#tokens = [...text.matchAll(TOKEN)]
  }

  whole(): Expression {
    const expression = this.#alternatives(0)
    if (this.#peek() !== '') throw this.#expected('"and", "or" or its end')
    return expression
  }

  #alternatives(depth: number): Expression {
    return this.#joined('or', () => this.#joined('and', () => this.#operand(depth)))
  }

  #joined(kind: 'and' | 'or', read: () => Expression): Expression {
    const operands = [read()]
    while (this.#accept(kind)) operands.push(read())
    return operands.length === 1 ? operands[0]! : { kind, operands }
  }

  #operand(depth: number): Expression {
    if (depth > MAX_DEPTH) throw new Refusal(400, `The filter may have ${MAX_DEPTH} levels`)
    if (this.#accept('not')) return { kind: 'not', operand: this.#operand(depth + 1) }
    if (!this.#accept('(')) return this.#comparison()
    const inner = this.#alternatives(depth + 1)
    this.#require(')')
    return inner
  }

  #comparison(): Comparison {
    if (this.#peek(this.#peek(1) === 'not' ? 2 : 1) === 'in') {
      const [value, isNegated] = [this.#value(), this.#accept('not')]
      this.#require('in')
      return { kind: 'contains', selector: this.#selector(), value, isNegated }
    }
    const selector = this.#selector()
    if (this.#accept('==')) return { kind: 'equals', selector, value: this.#value(), isNegated: false }
    if (this.#accept('!=')) return { kind: 'equals', selector, value: this.#value(), isNegated: true }
    const [isAboutSize, isNegated] = [this.#accept('is'), this.#accept('not')]
    if (isAboutSize) {
      this.#require('empty')
      return { kind: 'empty', selector, value: '', isNegated }
    }
    if (this.#accept('contains')) return { kind: 'contains', selector, value: this.#value(), isNegated }
    // Unlike Go's regular expressions, those of JavaScript can take exponential time.
    if (this.#peek() === 'matches')
      throw new Refusal(400, 'Conclave does not support "matches" in a filter: use "contains"')
    throw this.#expected('==, !=, "in", "contains" or "is empty"')
  }

  #selector(): string[] {
    const names: string[] = []
    do {
      if (!/^[a-z]/i.test(this.#peek())) throw this.#expected('a selector')
      names.push(...this.#value().split('.'))
      while (this.#accept('[')) {
        names.push(this.#value())
        this.#require(']')
      }
    } while (this.#accept('.'))
    return names
  }

  #value(): string {
    const value = unquoted(this.#peek())
    if (value === undefined) throw this.#expected('a value')
    this.#at++
    return value
  }

  #peek(ahead: number = 0): string {
    return this.#tokens[this.#at + ahead]?.[0] ?? ''
  }

  #accept(token: string): boolean {
    if (this.#peek() !== token) return false
    this.#at++
    return true
  }

  #require(token: string): void {
    if (!this.#accept(token)) throw this.#expected(`"${token}"`)
  }

  #expected(what: string): Refusal {
    const token = this.#tokens[this.#at]
    const place = token === undefined ? 'its end' : `character ${token.index + 1}, not ${token[0]}`
    return new Refusal(400, `The filter needs ${what} at ${place}`)
  }
}

/** Returns `undefined` for a token that is no value. */
function unquoted(token: string): string | undefined {
  if (/^-?\w/.test(token)) return token
  if (/^`.*`$/s.test(token)) return token.slice(1, -1)
  try {
    return JSON.parse(token) as string
  } catch {
    return undefined
  }
}
