import type { Office } from '../../src/base/znodes/office.ts'
import type { TermTokens } from '../../src/base/znodes/term-tokens.ts'

/** Uses zxids as the tokens of a term, so that a rig needs no counter. */
export function zxidTokens({ fencingToken }: Pick<Office, 'fencingToken'>): TermTokens {
  return { first: fencingToken, after: zxid => (zxid > fencingToken ? zxid : fencingToken) }
}
