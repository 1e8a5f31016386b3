import { UsageError } from '@conclave/core'
import { expect, test } from 'vitest'
import { parseConnectSetting } from '../src/session/connect-setting.ts'

const TAIL = `app:hunter2@hub:7000?key=${'p'.repeat(43)}`
const URL = `conclave://${TAIL}`

test.each([
  URL,
  'zk1:2181,zk2/@shop/app',
  'conclave:2181',
  '[::1]:2181',
  'embedded:',
  "embedded:./ada's data",
  'dns-srv://zk.internal/app',
])('connect setting - %s may have quotes and white space around it', text => {
  const forms = [
    text,
    `'${text}'`,
    `"${text}"\r`,
    ` ${text}\n`,
    `"' ${text} '"`,
    `“${text}”`,
    `\uFEFF${text}`,
  ]
  expect(forms.map(form => parseConnectSetting(form))).toEqual(forms.map(() => text))
})

test.each([
  ['', 'is empty'],
  [' "" ', 'is empty'],
  [`'${URL}`, 'stray quote'],
  [`${URL}"`, 'stray quote'],
  [`'${URL}' # production`, 'stray quote'],
  [`\\"${URL}\\"`, 'stray quote'],
  [`CONCLAVE_CONNECT='${URL}'`, 'begins with NAME='],
  ['${HUB_URL}', 'placeholder'],
  ['{{ .Values.hub }}', 'placeholder'],
  ['conclave://app:hunter2@hub', 'needs ?key='],
  ...['conclav://', 'https://', 'conclave:/', 'conclave//', 'conclave/', 'conclave:', ''].map(scheme => [
    scheme + TAIL,
    'begins with conclave://',
  ]),
  ['hunter2@hub:7000', 'begins with conclave://'],
  ['embeded:./data', 'host:port'],
])('connect setting - refuses %j with its place, and without the secret', (text, problem) => {
  for (const place of [undefined, 'THE_VARIABLE']) {
    const parse = () => parseConnectSetting(text, place)
    expect(parse).toThrow(UsageError)
    expect(parse).toThrow(problem)
    expect(parse).not.toThrow('hunter2')
  }
  expect(() => parseConnectSetting(text, 'THE_VARIABLE')).toThrow(/^THE_VARIABLE /)
})
