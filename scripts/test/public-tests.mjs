// Selects the end-to-end tests of a release that use only its public names and commands.

import { posix } from 'node:path'

/** These folders check the repository, its documents or its earlier releases, instead of the running product. */
const OTHER_SUBJECTS = /^test\/(architecture|deploy|docs|examples|install|releases)\//
/** Paths into a package's modules, to scripts that provide no need, or to compiled examples and benchmarks. */
const INTERNAL_PATH =
  /packages\/[\w-]+\/(src|dist|test)\b|\.\.\/scripts\/(?!needs|programs|zookeeper)|(bench|examples)\/dist\b/
const RELATIVE_PATH = /(?<=['"`])\.{1,2}\/[\w./-]+(?=['"`#?])/g
const IMPORT = /\bimport\s+\{([^}]*)\}\s+from\s+'(@conclave\/[\w/-]+|conclave(?:\/[\w-]+)?)'/g

/**
 * `sources` maps the release's paths to their code. `record` is its `exports.d.ts`.
 * Returns the paths of the tests that are public, together with all helpers and programs that they name.
 */
export function publicTests(sources, record) {
  const offered = new Set(record.match(/(?<=^\/\*\* [^*]*)\b\w+\.[\w$]+/gm))
  const isPublic = path => {
    const text = sources.get(path)
    return !INTERNAL_PATH.test(text) && importedNames(text).every(name => offered.has(name))
  }
  return [...sources.keys()]
    .filter(path => /^test\/.*\.test\.ts$/.test(path) && !OTHER_SUBJECTS.test(path))
    .filter(path => filesUsedBy(path, sources).every(isPublic))
}

/** Returns names in the record's form, such as `conclave_client.ZooKeeper`. Types do not matter at run time. */
function importedNames(text) {
  return [...text.matchAll(IMPORT)].flatMap(([, list, specifier]) => {
    const alias = specifier.replace('@conclave/', '').replaceAll(/\W/g, '_')
    const names = list.split(',').map(item => item.trim().split(/\s+/)[0])
    return names.filter(name => name !== '' && name !== 'type').map(name => `${alias}.${name}`)
  })
}

function filesUsedBy(test, sources) {
  const used = new Set([test])
  for (const path of used)
    for (const relative of sources.get(path).match(RELATIVE_PATH) ?? []) {
      const target = posix.join(posix.dirname(path), relative)
      if (sources.has(target)) used.add(target)
    }
  return [...used]
}
