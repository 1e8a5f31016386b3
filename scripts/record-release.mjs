// Writes the record of a release's public surface into test/releases/COMMIT. See docs/contributing/releases.md.
//
//   npm run record-release -- COMMIT [BUILT_CHECKOUT]

import { mkdirSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { findFiles, readText, root } from '../test/architecture/repository.ts'
import { recordExports } from '../test/releases/surface/record-exports.ts'
import { recordInterfaces } from '../test/releases/surface/record-interfaces.ts'

const [commit = '', checkout = root] = process.argv.slice(2)
if (!/^[0-9a-f]{7}$/.test(commit)) {
  console.error(
    'name the release by the first 7 digits of its commit: npm run record-release -- COMMIT [BUILT_CHECKOUT]',
  )
  process.exit(2)
}

const folder = join(root, 'test', 'releases', commit)
const records = {
  'exports.d.ts': recordExports(resolve(checkout), findFiles('test/releases', 'exports.d.ts').map(readText)),
  'interfaces.d.ts': await recordInterfaces(resolve(checkout)),
}
mkdirSync(folder, { recursive: true })
for (const [name, text] of Object.entries(records)) {
  writeFileSync(join(folder, name), text)
  console.log(`wrote ${join(folder, name)}`)
}
