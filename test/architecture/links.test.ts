// @module-tag quick

import { existsSync } from 'node:fs'
import { join, posix } from 'node:path'
import { expect, test } from 'vitest'
import { findFiles, readText, root } from './repository.ts'

const withoutCode = (text: string) => text.replaceAll(/^```[\s\S]*?^```/gm, '')

/** The anchors that GitHub gives a document. */
function anchorsOf(document: string): ReadonlySet<string> {
  const text = withoutCode(readText(document))
  const anchors = new Set([...text.matchAll(/<a id="(.*?)"/g)].map(([, id]) => id!))
  const counts = new Map<string, number>()
  for (const [, heading] of text.matchAll(/^#+ (.*)/gm)) {
    const words = heading!.replaceAll(/\]\(.*?\)/g, '').toLowerCase()
    const anchor = words.replaceAll(/[^\p{L}\d _-]/gu, '').replaceAll(' ', '-')
    const count = counts.get(anchor) ?? 0
    counts.set(anchor, count + 1)
    anchors.add(count === 0 ? anchor : `${anchor}-${count}`)
  }
  return anchors
}

test('docs - each link leads to a file, and to a heading of that file', () => {
  const documents = findFiles('.', '.md')
  const anchors = new Map(documents.map(document => [document, anchorsOf(document)]))
  const broken = documents.flatMap(document =>
    [...withoutCode(readText(document)).matchAll(/(?<!\\)\]\((?!\w+:)([^)#\s]*)(?:#([^)\s]+))?\)/g)].flatMap(
      ([link, path, anchor]) => {
        const target = path === '' ? document : posix.join(posix.dirname(document), path!)
        const exists =
          anchor === undefined ? existsSync(join(root, target)) : anchors.get(target)?.has(anchor)
        return exists === true ? [] : [`${document}: ${link.slice(1)}`]
      },
    ),
  )
  expect(broken).toEqual([])
})
