// @module-tag linux

import { temporaryFolder } from '@conclave/testing'
import fc from 'fast-check'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { formatProperties, readProperties } from '../../src/config/properties.ts'
import { readDataDir, readZooCfg, readZooCfgFile } from '../../src/index.ts'

const JAAS = 'java.security.auth.login.config=users.jaas'

function optionsOf(text: string, otherFile = '') {
  return readZooCfg(text, () => otherFile).options
}

function usersOf(options: string) {
  return optionsOf(JAAS, `Server {\n  DigestLoginModule required\n  ${options};\n};\n`).sasl?.users
}

test('properties - what is written is read again', () => {
  const text = fc.string({
    unit: fc.oneof(
      fc.constantFrom(...Array.from('\\ \t\n\r\f=:#!u')),
      fc.nat(0xffff).map(unit => String.fromCharCode(unit)),
    ),
  })
  fc.assert(
    fc.property(fc.dictionary(text, text), settings => {
      const written = formatProperties(settings)
      expect(written).toMatch(/^[ -~\n]*$/)
      const read = readProperties(written, 'a').map(({ name, value }) => [name, value])
      expect(read).toEqual(Object.entries(settings))
    }),
    { seed: 1, numRuns: 300 },
  )
})

test.each([
  ['# moved from C:\\zookeeper\\\nsessionRequireClientSASLAuth=true', { requiredSchemes: ['sasl'] }],
  [
    'sessionRequireClientSASLAuth=true\nzookeeper.sessionRequireClientSASLAuth=false',
    { requiredSchemes: ['sasl'] },
  ],
  [
    'enforce.auth.enabled = TRUE \renforce.auth.schemes=digest,\\\r\n   sasl,',
    { requiredSchemes: ['digest', 'sasl'] },
  ],
  ['dataDir=caf\\u00e9', { dataDir: 'café' }],
  ['dataDir=C\\:\\\\zookeeper\\\\\nclientPort=1', { dataDir: 'C:\\zookeeper\\', port: 1 }],
  ['jute.maxbuffer=0xfffff', { maxFrameBytes: 1_048_575 }],
  ['snapCount=0100\ntickTime=+0100', { snapCount: 64, tickTimeMs: 100 }],
  ['maxClientCnxns=-1\nsnapSizeLimitInKb=-1', { maxClientCnxns: 0, snapLogBytes: Infinity }],
  ['standaloneEnabled=true\nserver.1=localhost:23888:23889;23190', { port: 23_190 }],
  ['server.1=[::1]:2888:3888:participant;[::1]:2182\nclientPort=2182', { host: '::1', port: 2_182 }],
  ['server.1=localhost:2888:3888\nclientPort=2182', { port: 2_182 }],
])('zoo.cfg - %j means what it means to Java', (text, options) => {
  expect(optionsOf(text)).toMatchObject(options)
})

test('zoo.cfg - a comment after a folder is a part of its name, with a warning', () => {
  expect(readZooCfg('dataDir=data # old disk')).toMatchObject({
    options: { dataDir: 'data # old disk' },
    warnings: [expect.stringContaining('a comment needs a line of its own')],
  })
})

test('zoo.cfg - an empty address does not open the server to other machines', () => {
  const options = optionsOf('clientPortAddress=\nadmin.serverAddress=')
  expect([options.host, options.admin?.host]).toEqual([undefined, undefined])
})

test.each([
  [
    '\nsessionRequireClientSASLAuth=true # since May',
    'line 2 of the configuration: sessionRequireClientSASLAuth must be true or false, not "true # since May"; a comment needs a line of its own',
  ],
  ['enforce.auth.enabled=yes', 'must be true or false, not "yes"'],
  ['sessionRequireClientSASLAuth', 'must be true or false, not ""'],
  ['admin.enableServer="false"', 'must be true or false'],
  ['enforce.auth.enabled=true\nenforce.auth.schemes=', 'needs enforce.auth.schemes'],
  ['sessionRequireClientSaslAuth=true', 'write sessionRequireClientSASLAuth'],
  ['-Dzookeeper.sessionRequireClientSASLAuth=true', 'write sessionRequireClientSASLAuth'],
  ['enforce.auth.enable=true', 'write enforce.auth.enabled'],
  [
    'dataDir=C:\\zk\\\nsessionRequireClientSASLAuth=true',
    'makes sessionRequireClientSASLAuth a part of dataDir',
  ],
  ['admin.forceHttps=true', 'the admin pages have no TLS'],
  ['secureClientPort=1\nssl.keyStore.location=a.pem\nssl.crl=true', 'whether certificates are revoked'],
  ['DigestAuthenticationProvider.superDigest=super:abc= # ours', /a hash in base64$/],
  ['dataDir=C:\\users', 'line 1 of the configuration: \\u needs four hexadecimal digits'],
  ['clientPort=0x885', 'must be a whole number'],
  ['jute.maxbuffer=99999999999999999999', 'must be a whole number'],
  ['clientPortAddress=127.0.0.1 # local', 'must be a host name or an IP address'],
  ['clientPort=1\nserver.1=a:2888:3888;2', 'clientPort is 1, but the line server.N has the port 2'],
  ['server.1=a:2888:3888:observer', 'must be a participant'],
  ['standaloneEnabled=false\nserver.1=a:2888:3888', 'set standaloneEnabled=true'],
])('zoo.cfg - %j stops the server', (text, message) => {
  expect(() => optionsOf(text)).toThrow(message)
})

test('zoo.cfg - the servers of a dynamic file count', () => {
  const member = (id: number): string => `server.${id}=127.0.0.1:2388${id}:2389${id};2319${id}\n`
  expect(optionsOf('dynamicConfigFile=d', member(1)).port).toBe(23_191)
  expect(() =>
    optionsOf('standaloneEnabled=false\ndynamicConfigFile=d', [1, 2, 3].map(member).join('')),
  ).toThrow('line 2 of d: server.2: this server cannot be part of an ensemble')
  expect(() => optionsOf('dynamicConfigFile=d', 'enforce.auth.enabled=true')).toThrow('lists only servers')
  expect(() => readZooCfg('dynamicConfigFile=/none/d')).toThrow('cannot read /none/d')
})

test.each([
  ['UTF-8', Buffer.from('dataDir=café\r\n')],
  ['UTF-8 with a byte order mark', Buffer.from('\ufeffdataDir=café\r\n')],
  ['UTF-16', Buffer.from('\ufeffdataDir=café\r\n', 'utf16le')],
  ['ISO 8859-1', Buffer.from('dataDir=café\r\n', 'latin1')],
])('zoo.cfg - a file in %s', async (_encoding, bytes) => {
  await using folder = temporaryFolder()
  writeFileSync(join(folder.path, 'zoo.cfg'), bytes)
  expect(readDataDir(join(folder.path, 'zoo.cfg'))).toBe('café')
})

test('zoo.cfg - a file without an end is refused', () => {
  expect(() => readZooCfgFile('/dev/zero')).toThrow('/dev/zero is larger than 4 MB')
})

test.each([
  ['an earlier release', 'a\\b', 'a\\b'],
  ['Apache ZooKeeper', 'café', 'cafÃ©'],
])(
  'zoo.cfg - the server finds the data that %s has stored with the same file',
  async (_server, written, used) => {
    await using folder = temporaryFolder()
    const file = join(folder.path, 'zoo.cfg')
    writeFileSync(file, `dataDir=${folder.path}/${written}\n`)
    mkdirSync(join(folder.path, used, 'version-2'), { recursive: true })
    const { options, warnings } = readZooCfgFile(file)
    expect([options.dataDir, readDataDir(file)]).toEqual([join(folder.path, used), join(folder.path, used)])
    expect(warnings).toEqual([expect.stringContaining('which has the data')])
  },
)

test('JAAS - passwords without quotes, escapes, and names in quotes', () => {
  expect(usersOf('user_anna="example" user_bob=example "user_a@b"="\\101\\t\\\\"')).toEqual({
    anna: 'example',
    bob: 'example',
    'a@b': 'A\t\\',
  })
})

test.each([
  ['user_bob=1234', 'line 3 of users.jaas: expected a value in double quotes'],
  ["user_bob='secret'", 'line 3 of users.jaas: expected a value in double quotes'],
  ['user_a="secret";\nuser_b="secret"', "line 4 of users.jaas: expected 'required' after the class"],
  ['# user_bob="secret"', "line 3 of users.jaas: expected an option, or ';' after the last one"],
  ['user_bob="${secret}"', 'names a system property of Java'],
  ['user_bob="secret" /* the rest', "the end of users.jaas: expected an option, or ';' after the last one"],
])('JAAS - %j is refused without quoting a password', (options, message) => {
  expect(() => usersOf(options)).toThrow(message)
  expect(() => usersOf(options)).not.toThrow(/secret|1234/)
})
