/** An object that shows that a folder is the cluster's store, and not an empty mount point. */
export const MARKER = 'identity'
export const PAGES = 'pages'
export const VALUES = 'values'
/** The folder for the copies that a repair keeps. */
export const SET_ASIDE = 'set-aside'
/** An object that lists the unused objects. */
export const HELD = 'held'
/** The folder for the claims of a place, and for the notes of its readers. */
export const HISTORY = 'history'

/** Returns the name of the page or the large value at this file or URL. */
export function objectAt(location: string): string | undefined {
  const [, folder, name] = /(?:^|[/\\])(pages|values)[/\\]([\w.-]+)(?:\?[^?]*)?$/.exec(location) ?? []
  return name === undefined ? undefined : `${folder}/${name}`
}

/** Returns the name under which a repair keeps a damaged object. */
export function setAsideOf(name: string): string {
  return `${SET_ASIDE}/${name.replace('/', '-')}`
}

export function pageObjectOf(firstTicket: number, number: number): string {
  return `${PAGES}/${firstTicket}-${number}`
}

/** Returns the first ticket of the term that has written the page, or `undefined` if the name is not a page's. */
export function termOfObject(name: string): number | undefined {
  const digits = /^pages\/(\d+)-\d+$/.exec(name)?.[1]
  return digits === undefined ? undefined : Number(digits)
}

/**
 * Returns the name of a value's object. A job's id can contain any character, so each byte except letters,
 * digits and `-` becomes `_` and two hexadecimal digits.
 */
export function valueObjectOf(owner: string, hash: string): string {
  const escaped = owner.replace(/[^A-Za-z0-9-]/gu, character =>
    Buffer.from(character).toString('hex').replace(/../g, '_$&'),
  )
  return `${VALUES}/${escaped}.${hash}`
}

/** Returns `undefined` if the name is not a value's. */
export function valueOfObject(name: string): { readonly owner: string; readonly hash: string } | undefined {
  const [, escaped, hash] = /^values\/((?:[A-Za-z0-9-]|_[0-9a-f]{2})+)\.([0-9a-f]{64})$/.exec(name) ?? []
  if (escaped === undefined || hash === undefined) return undefined
  const owner = escaped.replace(/(?:_..)+/g, bytes =>
    Buffer.from(bytes.replaceAll('_', ''), 'hex').toString(),
  )
  return { owner, hash }
}
