// Stages the package `conclave-zookeeper` for `pack.mjs`: the pinned jars of Apache ZooKeeper, and their licenses.

import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { inflateRawSync } from 'node:zlib'
import { installRelease } from '../packages/launcher/dist/ensemble/apache/install.js'
import {
  JARS_PACKAGE,
  RELEASE_FOLDER,
  repositoryPaths,
  ZOOKEEPER_VERSION,
} from '../packages/launcher/dist/ensemble/apache/pinned.js'
import { manifestOf, root } from './workspaces.mjs'

const FETCH_TIMEOUT_MS = 300_000
const APACHE = 'Apache-2.0'
/** The license of each group of jars, by the group's folder in a Maven repository. */
const LICENSES = {
  'com/fasterxml/jackson/core': APACHE,
  'commons-cli': APACHE,
  'commons-io': APACHE,
  'io/dropwizard/metrics': APACHE,
  'io/netty': APACHE,
  'javax/servlet': 'CDDL-1.0 OR GPL-2.0-only WITH Classpath-exception-2.0',
  'org/apache/zookeeper': APACHE,
  'org/eclipse/jetty': `${APACHE} OR EPL-1.0`,
  'org/slf4j': 'MIT',
  'org/xerial/snappy': APACHE,
}

/** Resolves to a folder with the verified jars. Rejects if this machine cannot get them. */
export function provideJars() {
  const caller = { signal: AbortSignal.timeout(FETCH_TIMEOUT_MS), tell: () => {} }
  return installRelease(join(root, '.cache', 'programs'), undefined, caller)
}

export function stageJars(release, folder) {
  const rows = repositoryPaths().map(path => {
    const jar = basename(path)
    const license = LICENSES[path.split('/').slice(0, -3).join('/')]
    cpSync(join(release, 'lib', jar), join(folder, RELEASE_FOLDER, 'lib', jar))
    const texts = licenseFilesIn(readFileSync(join(release, 'lib', jar)))
    if (license === APACHE && !texts.some(([name]) => name.startsWith('LICENSE')))
      texts.push(['LICENSE', readFileSync(join(root, 'LICENSE'))])
    if (license === undefined || texts.length === 0)
      throw new Error(`scripts/jars.mjs knows no license of ${jar}`)
    const target = join(folder, 'licenses', basename(jar, '.jar'))
    mkdirSync(target, { recursive: true })
    for (const [name, text] of texts) writeFileSync(join(target, name), text)
    return `| ${jar} | ${license} | ${path.replace(/\.jar$/, '-sources.jar')} |`
  })
  const description = `The jars of Apache ZooKeeper ${ZOOKEEPER_VERSION}, for Conclave's three hubs.`
  const { version } = manifestOf('conclave')
  const manifest = { name: JARS_PACKAGE, version, description, license: 'SEE LICENSE IN README.md' }
  writeFileSync(join(folder, 'package.json'), `${JSON.stringify(manifest, null, 2)}\n`)
  writeFileSync(
    join(folder, 'README.md'),
    `# ${JARS_PACKAGE}

${description} Install this package beside Conclave.

The jars are unchanged. The folder \`licenses\` has the license of each jar, and the notices that the jar contains.

| jar | license | source code in Maven Central |
| --- | --- | --- |
${rows.join('\n')}
`,
  )
  return folder
}

/** Returns the name and the content of each license or notice. A jar is a ZIP file, whose directory lies at its end. */
function licenseFilesIn(zip) {
  const end = zip.lastIndexOf('PK\x05\x06', undefined, 'latin1')
  const files = []
  for (let at = zip.readUInt32LE(end + 16); at < end;) {
    const [method, nameBytes, extraBytes, commentBytes] = [10, 28, 30, 32].map(to =>
      zip.readUInt16LE(at + to),
    )
    const [size, header] = [20, 42].map(to => zip.readUInt32LE(at + to))
    const name = zip.toString('utf8', at + 46, at + 46 + nameBytes)
    at += 46 + nameBytes + extraBytes + commentBytes
    if (!/^META-INF\/[\w.-]*(LICENSE|NOTICE)[\w.-]*$/.test(name)) continue
    const start = header + 30 + zip.readUInt16LE(header + 26) + zip.readUInt16LE(header + 28)
    const data = zip.subarray(start, start + size)
    files.push([basename(name), method === 0 ? data : inflateRawSync(data)])
  }
  return files
}
