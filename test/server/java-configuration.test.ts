import { UsageError } from '@conclave/core'
import { formatProperties, readProperties, readZooCfg, readZooCfgFile } from '@conclave/server'
import { temporaryFolder } from '@conclave/testing'
import fc from 'fast-check'
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { compileCurator, startCurator } from '../../bench/recipes/peers.ts'

const SEED = 1
const oneOf = fc.constantFrom
const joined = (...parts: fc.Arbitrary<string>[]) => fc.tuple(...parts).map(all => all.join(''))
const repeated = (part: fc.Arbitrary<string>, maxLength: number) =>
  fc.array(part, { maxLength, size: 'max' }).map(all => all.join(''))
const mostly = (usual: fc.Arbitrary<string>, rare: fc.Arbitrary<string>, weight = 20) =>
  fc.oneof({ arbitrary: usual, weight }, { arbitrary: rare, weight: 1 })

const lineEnd = oneOf('\n', '\r\n', '\r')
const propertiesText = repeated(
  mostly(
    fc.oneof(lineEnd, oneOf(...Array.from('abtn \t\f=:#!\\\\é\0\v\xa0')), oneOf('\\\n', '\\u00e9', 'key')),
    oneOf('\\u', '\\u12'),
    100,
  ),
  30,
)

const gap = mostly(
  oneOf(' ', '\n', '\r\n\t'),
  oneOf('', '/* ; */', '// "\n', ' / x\n', '/\n', '/*/', '#', ',', '\xa0', '\x85'),
  60,
)
const word = joined(
  oneOf(...Array.from('ab_$*é日')),
  repeated(mostly(oneOf(...Array.from('ab09._-$*é😀')), oneOf(...Array.from('/@!:+'))), 5),
)
const quoted = joined(
  fc.constant('"'),
  repeated(
    oneOf(
      ...Array.from("ab07 ;{}/*'é😀$"),
      '\\"',
      '\\\\',
      '\\n',
      '\\a',
      '\\1',
      '\\47',
      '\\377',
      '\\q',
      '\\\n',
      '\\u0041',
    ),
    6,
  ),
  mostly(fc.constant('"'), oneOf('\n', '')),
)
const jaasOption = joined(
  mostly(
    joined(oneOf('user_', 'user_', 'User_', ''), word),
    oneOf('"user_a@b"', 'user_', 'user___proto__'),
    5,
  ),
  oneOf('=', ' = '),
  mostly(fc.oneof(word, quoted), oneOf('1234', '-a', "'a'", '""', '"${{a}}"', '"${a"')),
  gap,
)
const semicolon = mostly(fc.constant(';'), oneOf('', ';;'), 60)
const jaasModule = joined(
  fc.constant('a.DigestLoginModule'),
  gap,
  mostly(oneOf('required', 'OPTIONAL', '"Sufficient"', 'requisite'), oneOf('require', ''), 60),
  gap,
  repeated(jaasOption, 3),
  semicolon,
  gap,
)
const jaasSection = (name: fc.Arbitrary<string>) =>
  joined(
    name,
    gap,
    fc.constant('{'),
    gap,
    jaasModule,
    repeated(jaasModule, 1),
    fc.constant('}'),
    semicolon,
    gap,
  )
const jaasText = joined(
  repeated(jaasSection(mostly(oneOf('Client', 'MyServer'), oneOf('Server'))), 1),
  jaasSection(mostly(fc.constant('Server'), oneOf('"Server"', "'Server'", 'server'))),
)

const setting = (name: string, value: fc.Arbitrary<string>) =>
  joined(
    oneOf('', '  '),
    fc.constant(name),
    oneOf('=', ' = ', ':', ' ', '=\\\n  '),
    value,
    oneOf('', ' ', '\t'),
    lineEnd,
  )
const comment = repeated(joined(oneOf('# C:\\zk\\', '! \\u', '', '#tickTime=1'), lineEnd), 2)
const members = repeated(
  oneOf(
    'server.1=127.0.0.1:2888:3888;2181\n',
    'server.1=[::1]:2888:3888:participant;0.0.0.0:2181\n',
    'server.2=127.0.0.1:2889:3889;2182\nserver.1=127.0.0.1:2888:3888;2181\n',
  ),
  2,
)
const zooCfgSettings = joined(
  comment,
  setting('tickTime', mostly(oneOf('2000', '+30', '010'), oneOf('0x10', '2s', '2000 # ms', '2,000'))),
  comment,
  setting('snapCount', oneOf('1000', '0x3E8', '0Xff', '#ff', '0100', '+7')),
  comment,
  setting('sessionRequireClientSASLAuth', oneOf('true', 'TRUE', 'false', 'tr\\u0075e')),
  repeated(setting('clientPort', mostly(oneOf('2181', '02181'), oneOf('2199'), 4)), 1),
)

describe('Java and Conclave read the same files', { tags: ['curator-and-kazoo'] }, () => {
  let folder: ReturnType<typeof temporaryFolder>
  beforeAll(async () => {
    folder = temporaryFolder()
    await compileCurator(join(import.meta.dirname, 'java', 'ConfigReader.java'), folder.path)
  })
  afterAll(() => folder.remove())

  /** Returns what Java understands in each file, or `null` for a file that it refuses. */
  async function readWithJava(kind: string, contents: readonly (Buffer | string)[]) {
    const files = mkdtempSync(join(folder.path, kind))
    contents.forEach((content, i) => writeFileSync(join(files, String(i)), content))
    const java = startCurator('ConfigReader', folder.path, [kind, files, String(contents.length)])
    const results: unknown[] = []
    await java.line(line => {
      if (/^(?:\{|null$)/.test(line)) results.push(JSON.parse(line))
      return results.length === contents.length || undefined
    })
    await java.ended
    return { results, files }
  }

  function unlessRefused(read: () => unknown): unknown {
    try {
      return read()
    } catch (error) {
      if (error instanceof UsageError) return null
      throw error
    }
  }

  /** Also checks that the generated files are of both kinds. */
  function expectSame(
    texts: readonly string[],
    java: readonly unknown[],
    read: (text: string, i: number) => unknown,
  ) {
    texts.forEach((text, i) =>
      expect(
        unlessRefused(() => read(text, i)),
        JSON.stringify(text),
      ).toEqual(java[i]),
    )
    const refused = java.filter(result => result === null).length
    expect(refused).toBeGreaterThan(texts.length / 50)
    expect(refused).toBeLessThan(texts.length * 0.8)
  }

  test('properties - names, values and refusals', async () => {
    // Java makes an entry without a name of a last line that has only a backslash. No setting has that name.
    const texts = fc
      .sample(propertiesText, { seed: SEED, numRuns: 5_000 })
      .filter(text => !/(?:^|[\r\n])[ \t\f]*\\[\r\n]?$/.test(text))
    const { results } = await readWithJava(
      'properties',
      texts.map(text => Buffer.from(text, 'latin1')),
    )
    expectSame(texts, results, text =>
      Object.fromEntries(readProperties(text, 'a').map(({ name, value }) => [name, value])),
    )
  })

  test('properties - Java reads what Conclave writes', async () => {
    const text = fc.oneof(propertiesText, fc.string({ unit: 'binary' }))
    const settings = fc.sample(fc.dictionary(text, text), { seed: SEED, numRuns: 500 })
    const { results } = await readWithJava('properties', settings.map(formatProperties))
    expect(results).toEqual(settings)
  })

  test('JAAS - users, passwords and refusals', async () => {
    const texts = fc.sample(jaasText, { seed: SEED, numRuns: 5_000 })
    const { results } = await readWithJava('jaas', texts)
    expectSame(
      texts,
      results,
      text => readZooCfg('java.security.auth.login.config=a', () => text).options.sasl?.users,
    )
  })

  test("zoo.cfg - numbers, flags, lines server.N and dynamic files, as Apache's parser reads them", async () => {
    const dataDir = join(folder.path, 'data')
    mkdirSync(dataDir)
    writeFileSync(join(dataDir, 'myid'), '1\n')
    const samples = fc.sample(fc.tuple(zooCfgSettings, members, fc.boolean()), { seed: SEED, numRuns: 500 })
    const texts = samples.map(([settings, servers, isDynamic], i) => {
      const dynamicConfigFile = join(folder.path, `${i}.dynamic`)
      writeFileSync(dynamicConfigFile, servers)
      const fixed = formatProperties({ dataDir, initLimit: 5, syncLimit: 2 })
      return fixed + settings + (isDynamic ? formatProperties({ dynamicConfigFile }) : servers)
    })
    const { results, files } = await readWithJava('zoo', texts)
    const standalone = results.map(result =>
      (result as { isEnsemble: boolean } | null)?.isEnsemble ? null : result,
    )
    expectSame(texts, standalone, (_text, i) => {
      const {
        dataDir,
        port = null,
        tickTimeMs,
        snapCount,
        requiredSchemes,
      } = readZooCfgFile(join(files, String(i))).options
      return {
        isEnsemble: false,
        dataDir,
        port,
        tickTimeMs,
        snapCount,
        needsSasl: requiredSchemes !== undefined,
      }
    })
  })
})
