import type { Finding } from './finding.ts'

/** What was checked, and which problems there are. */
export interface Examination {
  readonly servers: readonly {
    readonly server: string
    readonly role: string | undefined
    readonly answerMs: number | undefined
  }[]
  /** The number of znodes that were checked. */
  readonly znodes: number
  readonly findings: readonly Finding[]
  /** What may be intended, and so changes no exit code. Absent if there is none. */
  readonly warnings?: readonly Finding[]
  /** The checks that were not possible, with the reason. */
  readonly notChecked: readonly string[]
}

/** Concatenates the lists. For the other fields, `second` overrides `first`. */
export function merge(first: Examination, second: Partial<Examination> = {}): Examination {
  const { servers = first.servers, znodes = first.znodes, findings = [], notChecked = [] } = second
  const warnings = [...(first.warnings ?? []), ...(second.warnings ?? [])]
  return {
    servers,
    znodes,
    findings: [...first.findings, ...findings],
    notChecked: [...first.notChecked, ...notChecked],
    ...(warnings.length > 0 && { warnings }),
  }
}
