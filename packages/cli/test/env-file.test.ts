import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { temporaryFolder } from '@conclave/testing'
import { afterEach, expect, test, vi } from 'vitest'
import { envFileOption } from '../src/input/env-file.ts'

afterEach(() => void vi.unstubAllEnvs())

test.each([
  ['an indented comment', 'FIRST=a\n  # note', 'a'],
  ['a comment with an assignment', '\t# FIRST=a', undefined],
  ['a line of spaces', 'FIRST=a\n   ', 'a'],
  ['an empty value', 'FIRST=', ''],
  ['an empty value with a trailing space', 'FIRST= ', ''],
  ['an empty value with a comment', 'FIRST= # none', ''],
  ['a name alone', 'FIRST', undefined],
  ['export, and spaces around the sign', '  export FIRST = a b ', 'a b'],
  ['a comment behind the value', "FIRST=a # it's a", 'a'],
  ['a quoted hash sign', 'FIRST="a#b" # note', 'a#b'],
  ['an open quote', 'FIRST="a', '"a'],
  ['a URL', 'FIRST=s3://b/p?region=x&a=$b==', 's3://b/p?region=x&a=$b=='],
  ['JSON', 'FIRST={"a": "b"}', '{"a": "b"}'],
  ['a path of Windows', "\uFEFFFIRST='C:\\new'\r", 'C:\\new'],
  ['a login of Windows', 'FIRST="CORP\\robert"', 'CORP\\robert'],
  ['a share of Windows', 'FIRST="\\\\host\\reports\\temp"', '\\\\host\\reports\\temp'],
  ['a folder before another quote', 'FIRST="C:\\dir\\"\nCOLOR="#fff"', 'C:\\dir\\'],
  ['escaped line ends', 'FIRST="a\\r\\nb\\nc"', 'a\r\nb\nc'],
  ['escaped quotes', 'FIRST="a \\"#b\\" c"', 'a \\"#b\\" c'],
  ['an escaped quote before a semicolon and a hash sign', 'FIRST="p\\";#1"', 'p\\";#1'],
  ['an escaped quote before a comma and a hash sign', "FIRST='p\\', #1' # note", "p\\', #1"],
  ['an escaped quote before a spaced hash sign', 'FIRST="p\\" #1"', 'p\\" #1'],
  ['an escaped quote before a line break', 'FIRST="a\\"\nb"', 'a\\"\nb'],
  ['a folder before a comment with quotes', 'FIRST="C:\\dir\\" # or "D:"\n# 3.5"', 'C:\\dir\\'],
  ['a folder before a comment line with a quote', 'FIRST="C:\\dir\\"\n# 3.5"', 'C:\\dir\\'],
  ['an escaped quote and an escaped backslash', 'FIRST="\\";#\\\\"', '\\";#\\\\'],
  ['quoted JSON', 'FIRST="{"a": "b"}" # note', '{"a": "b"}'],
  ['a quoted program', 'FIRST="C:\\new #1\\run.exe" -v', '"C:\\new #1\\run.exe" -v'],
  ['a semicolon behind the quotes', "FIRST='a';", 'a'],
  ['a colon for the sign', 'FIRST: a=b', 'a=b'],
  ['a heading as the last line', 'FIRST=a\nMail:', 'a'],
  ['a key of several lines', 'FIRST="a\r\nb=\\nc"', 'a\nb=\nc'],
])('--env-file - reads %s, and the next variable', async (_, text, first) => {
  await using folder = temporaryFolder()
  const path = join(folder.path, '.env')
  writeFileSync(path, `${text}\nSECOND=secret\n`)
  for (const name of ['FIRST', 'SECOND']) vi.stubEnv(name, undefined)
  envFileOption().parseArg!(path, [])
  expect([process.env['FIRST'], process.env['SECOND']]).toEqual([first, 'secret'])
})

test.each(['Logging:Level', 'GRÖSSE', 'hosts[0]', 'Log Level'])(
  '--env-file - reads the name %s',
  async name => {
    await using folder = temporaryFolder()
    const path = join(folder.path, '.env')
    writeFileSync(path, `export ${name}="a\nb+/c=="\n`)
    vi.stubEnv(name, undefined)
    envFileOption().parseArg!(path, [])
    expect(process.env[name]).toBe('a\nb+/c==')
  },
)
