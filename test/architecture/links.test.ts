// @module-tag quick

import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join, posix } from 'node:path'
import { expect, test } from 'vitest'
import { findFiles, readText, root } from './repository.ts'

const withoutCode = (text: string) => text.replaceAll(/^```[\s\S]*?^```/gm, '')

function anchorOf(heading: string): string {
  const words = heading.replaceAll(/\]\(.*?\)/g, '').toLowerCase()
  return words.replaceAll(/[^\p{L}\d _-]/gu, '').replaceAll(' ', '-')
}

/** The anchors that GitHub gives a document. */
function anchorsOf(document: string): ReadonlySet<string> {
  const text = withoutCode(readText(document))
  const anchors = new Set([...text.matchAll(/<a id="(.*?)"/g)].map(([, id]) => id!))
  const counts = new Map<string, number>()
  for (const [, heading] of text.matchAll(/^#+ (.*)/gm)) {
    const anchor = anchorOf(heading!)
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

/** Matches `docs/a.md`, `docs/a.md#anchor` and `'A heading' in docs/a.md`. */
const PRINTED_LINK = /(?:['"]([\w ]+)['"] in )?(docs\/[\w/-]+\.md)(?:#([\w-]+))?/g
const SOURCE_COMMENT = /^\s*(\/\/|\/?\*)/

/** Returns the links in the messages, help texts, alerts and deployment files. */
function printedLinks(): readonly { page: string; anchor: string | undefined }[] {
  const places = ['packages/*/src/*', 'packages/*/bin/*', 'bin', 'deploy', ':!*.md', ':!*.test.ts']
  return execFileSync('git', ['grep', '-hIE', 'docs/|guide to', '--', ...places], {
    cwd: root,
    encoding: 'utf8',
  })
    .replaceAll("Conclave's guide to ensembles", 'docs/guides/without-a-hub/ensemble.md')
    .split('\n')
    .filter(line => !SOURCE_COMMENT.test(line))
    .flatMap(line => [...line.matchAll(PRINTED_LINK)])
    .map(([, heading, page, anchor]) => ({
      page: page!,
      anchor: heading === undefined ? anchor : anchorOf(heading),
    }))
}

test('docs - each link that this build prints leads to its page and heading', () => {
  const links = printedLinks()
  expect(links).toContainEqual({ page: 'docs/guides/alerts.md', anchor: 'conclavenoquorum' })
  expect(links).toContainEqual({ page: 'docs/guides/without-a-hub/ensemble.md', anchor: 'empty-servers' })
  const broken = links.filter(
    ({ page, anchor }) =>
      !existsSync(join(root, page)) || (anchor !== undefined && !anchorsOf(page).has(anchor)),
  )
  expect(broken).toEqual([])
})
