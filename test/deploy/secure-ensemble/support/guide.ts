import { readFileSync } from 'node:fs'
import { assert } from '@conclave/core'

/** The first block in this language below a heading of a guide. */
export function blockOf(guide: string, heading: string, language = 'sh'): string {
  const text = readFileSync(new URL(`../../../../docs/guides/${guide}`, import.meta.url), 'utf8')
  const section = text.split(/^#+ /m).find(each => each.startsWith(`${heading}\n`))
  const block = section?.split(`\`\`\`${language}\n`)[1]?.split('```')[0]
  assert(block !== undefined, `${guide} has a block of ${language} below '${heading}'`)
  return block
}
