import { Permission, type Acl } from '@conclave/client'
import { UsageError } from '@conclave/core'

/** The letters of the permissions, in the order in which `zkCli` prints them. */
const LETTERS = { c: 'create', d: 'delete', r: 'read', w: 'write', a: 'admin' } as const

export function lettersOf(perms: number): string {
  return Object.entries(LETTERS)
    .map(([letter, name]) => ((perms & Permission[name]) === 0 ? '' : letter))
    .join('')
}

/** Parses `scheme:id:permissions`, with commas between entries. The id may contain colons. Throws `UsageError`. */
export function parseAcl(text: string): readonly Acl[] {
  return text.split(',').map(entry => {
    const match = /^([^:]+):(.*):([cdrwa]+)$/s.exec(entry.trim())
    if (match === null) {
      throw new UsageError(
        `'${entry}' is no entry of an access list: write scheme:id:permissions, for example world:anyone:cdrwa`,
      )
    }
    const [, scheme = '', id = '', letters = ''] = match
    const perms = Object.entries(LETTERS)
      .filter(([letter]) => letters.includes(letter))
      .reduce((sum, [, name]) => sum | Permission[name], 0)
    return { scheme, id, perms }
  })
}
