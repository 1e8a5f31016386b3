// Writes the generated pages of docs/reference: `npm run reference`.

import { execFileSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { commandsPage } from './reference/commands.mjs'
import { root } from './workspaces.mjs'

const NOTICE = '<!-- `npm run reference` writes this page. Change the source instead. -->'

const tools = installTools()
const { entryPages } = await import(pathToFileURL(join(tools, 'entries.mjs')).href)
const pages = new Map([...(await entryPages(root, join(tools, 'pages'))), ['commands.md', commandsPage()]])
for (const [name, text] of pages)
  writeFileSync(
    join(root, 'docs/reference', name),
    `${text.trim().replace('\n', `\n\n${NOTICE}\n`)}\n\n[Reference](README.md)\n`,
  )

/** TypeDoc needs another major version of TypeScript than the build, so it lives in a folder of its own. */
function installTools() {
  const source = join(root, 'scripts/reference')
  const folder = join(root, '.cache/reference')
  const stamp = join(folder, 'installed.json')
  const manifest = readFileSync(join(source, 'package.json'), 'utf8')
  mkdirSync(folder, { recursive: true })
  cpSync(source, folder, { recursive: true })
  if (existsSync(stamp) && readFileSync(stamp, 'utf8') === manifest) return folder
  console.error('Installing TypeDoc into .cache/reference ...')
  const flags = ['--no-package-lock', '--ignore-scripts', '--no-audit', '--no-fund', '--loglevel=error']
  execFileSync('npm', ['install', '--prefix', folder, ...flags], { stdio: 'inherit' })
  writeFileSync(stamp, manifest)
  return folder
}
