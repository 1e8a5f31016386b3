// Copies the manual into a package, so that an installation has the guides of its own version.

import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join, posix } from 'node:path'
import { root } from './workspaces.mjs'

/** The generated reference stays out, because the declarations and `--help` have the same text. */
const PAGES = [
  'README.md',
  'deploy/README.md',
  ...['README', 'errors', 'glossary', 'guarantees', 'limits'].map(name => `docs/${name}.md`),
  ...['docs/guides', 'docs/guides/without-a-hub', 'docs/recipes', 'docs/reference/rules'].flatMap(folder =>
    readdirSync(join(root, folder))
      .filter(name => name.endsWith('.md'))
      .map(name => `${folder}/${name}`),
  ),
]

/** Matches a whole block of code too, so that nothing inside it counts as a link. */
const CODE_OR_LINK = /^```[^]*?^```|!?\[([^[\]]*)\]\((?!\w+:)([^)#\s]+)[^)\s]*\)/gm

export function copyManual(folder) {
  for (const page of PAGES) {
    const text = readFileSync(join(root, page), 'utf8')
    mkdirSync(dirname(join(folder, page)), { recursive: true })
    writeFileSync(join(folder, page), withoutPadding(withoutDeadLinks(text, page)))
  }
}

/**
 * For a git URL, npm packs a temporary clone in its cache, so the pages must change in place. `prepare` also runs in
 * people's own clones, whose pages must stay as they are.
 */
export function adaptManualOfGitInstall() {
  if (/[\\/]_cacache[\\/]tmp[\\/]git-clone[^\\/]+[\\/]$/.test(root)) copyManual(root)
}

/** Replaces each link that leaves the package by the path of its target. */
function withoutDeadLinks(text, page) {
  return text.replace(CODE_OR_LINK, (whole, label, path) => {
    if (path === undefined) return whole
    const target = posix.join(posix.dirname(page), path)
    const isShipped = PAGES.includes(target) || target.startsWith('deploy/')
    return isShipped ? whole : `${label} (\`${target}\` in the repository)`
  })
}

/** The spaces that align tables take much room, and change nothing in a rendered page. */
function withoutPadding(text) {
  return text.replace(/^\|.*/gm, row => row.replace(/ {2,}/g, ' ').replace(/-{4,}/g, '---'))
}
