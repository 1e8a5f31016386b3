import { X509Certificate } from 'node:crypto'
import { CONCLAVE_VERSION, hashOfToken } from '@conclave/core'
import { expect, test } from 'vitest'
import {
  addSecret,
  newAccess,
  newPrivateKey,
  newSecret,
  parsePresets,
  pinOfKey,
  pinsOf,
  prepareKey,
  revokedPresets,
  revokeSecret,
  rotateKey,
  withPresets,
} from '../src/index.ts'
import { decodeAccess } from '../src/access/stored-access.ts'
import { admit } from '../src/port/admission.ts'

const secret = newSecret()

test('presets - are hashes or secrets, between commas or lines', () => {
  expect(parsePresets(` app:work:${secret},\r\nshop:add=a+b:sha256=${'A'.repeat(64)}\n`, 'V')).toEqual([
    { name: 'app', scope: 'work', sha256: hashOfToken(secret), isPreset: true },
    { name: 'shop', scope: 'add', queues: ['a', 'b'], sha256: 'a'.repeat(64), isPreset: true },
  ])
})

test.each([
  ['must have the form', secret],
  ['needs one of the scopes', `app:${secret}:work`],
  ['needs the exact names', `app:add:${secret}`],
  ['is weak', `app:work:${secret.slice(0, 23)}`],
  ['needs 64 hexadecimal digits', `app:work:sha256=${hashOfToken(secret).slice(1)}`],
  ['of an earlier entry', `a:work:${secret},b:read:${secret}`],
])('presets - an error says "%s", and quotes nothing', (problem, text) => {
  expect(() => parsePresets(text, 'V')).toThrow(new RegExp(`^entry \\d of V (?!.*conclave_).*${problem}`))
})

test('presets - follow the settings, but undo no revocation and no rotation', () => {
  const presets = { privateKey: newPrivateKey(), secrets: parsePresets(`app:work:${secret}`, 'V') }
  const first = addSecret(withPresets(newAccess(), presets), { name: 'own', scope: 'read' }, newSecret())
  expect(pinsOf(first)).toEqual([pinOfKey(presets.privateKey)])
  expect(withPresets(first, presets)).toEqual(first)
  expect(withPresets(first, {})).toMatchObject({ key: first.key, secrets: [{ name: 'own' }] })
  const later = rotateKey(prepareKey(revokeSecret(first, 'app')))
  expect(withPresets(later, presets)).toEqual(later)
  expect([first, later].map(record => revokedPresets(record, presets))).toEqual([
    [],
    ['the key in CONCLAVE_HUB_KEY', "the secret 'app' in CONCLAVE_HUB_ACCESS"],
  ])
  expect(() => rotateKey(later)).toThrow('no next key')
  expect(() => pinOfKey(presets.privateKey.slice(0, -4))).toThrow('incomplete')
})

test('access - a damaged or newer record is refused, not replaced', () => {
  expect(() => decodeAccess(Buffer.from('{"key":'))).toThrow('damaged')
  expect(() => decodeAccess(Buffer.from('{"format":2}'))).toThrow(
    expect.objectContaining({ name: 'NewerFormatError' }),
  )
})

test('admission - needs the name, a good secret and a common version', () => {
  const secrets = parsePresets(`app:work:${secret},weak:work:sha256=${hashOfToken('password')}`, 'V')
  const hello = { name: 'app', secret, versions: [1, 2], laterField: true }
  expect(admit(hello, secrets).answer).toEqual({
    version: 1,
    release: CONCLAVE_VERSION,
    grant: { name: 'app', scope: 'work' },
  })
  expect(admit({ ...hello, release: '0.10.0' }, secrets).secret).toBeDefined()
  expect(admit({ ...hello, release: '0.9.0' }, secrets).answer.refusal?.code).toBe('OLD_RELEASE')
  const others = [
    { versions: [2] },
    { name: 'weak' },
    { name: 'weak', secret: 'password' },
    { secret: hashOfToken(secret) },
    { secret: undefined },
  ]
  const codes = [...others.map(other => ({ ...hello, ...other })), null].map(
    each => admit(each, secrets).answer.refusal?.code,
  )
  expect(codes).toEqual(['HUB_VERSION', ...Array(5).fill('AUTH_FAILED')])
})

test('key - its certificate has the bytes of 0.5.0 up to the key, and a valid signature', () => {
  const released =
    '3081c3a003020102020101300a06082a8648ce3d04030230173115301306035504030c0c436f6e636c61766520687562' +
    '3020170d3730303130313030303030305a180f39393939313233313233353935395a' +
    '30173115301306035504030c0c436f6e636c61766520687562'
  const certificate = new X509Certificate(newAccess().key.certificate)
  expect(certificate.raw.toString('hex', 4, 4 + released.length / 2)).toBe(released)
  expect(certificate.verify(certificate.publicKey)).toBe(true)
})
