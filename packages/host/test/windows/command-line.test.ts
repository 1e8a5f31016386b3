import { expect, test } from 'vitest'
import { findProgram, launchOf, problemOfLaunch } from '../../src/windows/command-line.ts'

const FILES = [
  'C:\\node\\node.exe',
  'C:\\node\\npm',
  'C:\\node\\npm.cmd',
  'C:\\my tools\\a.b.bat',
  'C:\\shop\\go.cmd',
  'C:\\shop\\app.js',
  'C:\\node\\lint.js',
  'C:\\node\\lint.js.cmd',
]
const place = {
  cwd: 'C:\\shop',
  env: { Path: 'C:\\node;"C:\\my tools"' },
  isFile: path => FILES.includes(path),
}

test.for([
  ['node', 'C:\\node\\node.exe'],
  ['node.exe', 'C:\\node\\node.exe'],
  ['npm', 'C:\\node\\npm.cmd'],
  ['a.b', 'C:\\my tools\\a.b.bat'],
  ['go', 'C:\\shop\\go.cmd'],
  ['../node/npm', 'C:\\node\\npm.cmd'],
  ['.\\node', undefined],
  ['lint.js', 'C:\\node\\lint.js.cmd'],
  ['app.js', 'C:\\shop\\app.js'],
  ['missing', undefined],
])('windows - the command %s is the file %s', ([command, file]) => {
  expect(findProgram(command!, place)).toBe(file)
})

test('windows - only a batch file goes through cmd.exe, with its arguments in quotes', () => {
  const args = ['start', '', 'a&b', 'say "hi"', 'end\\', 'a\\"b']
  expect(launchOf('C:\\a.exe', args, {})).toEqual({ file: 'C:\\a.exe', args, isVerbatim: false })
  const launch = launchOf('C:\\my tools\\a.CMD', args, { SystemRoot: 'D:\\Win' })
  expect(launch).toMatchObject({ file: 'D:\\Win\\System32\\cmd.exe', isVerbatim: true })
  expect(launch.args.at(-1)).toBe(
    String.raw`""C:\my tools\a.CMD" start "" "a&b" "say ""hi""" "end\\" "a\\""b""`,
  )
})

test.for(['%PATH%', '50%', 'a\nb', 'a\rb'])('windows - a batch file does not get the argument %j', text => {
  expect(() => launchOf('a.cmd', [text], {})).toThrow('cannot pass a % or a line break')
})

test('windows - a program that cannot start is known before its start', () => {
  expect(problemOfLaunch(undefined, [])).toBe('ENOENT')
  expect(problemOfLaunch('C:\\app.js', [])).toContain('put a program such as node before it')
  expect(problemOfLaunch('C:\\a.CMD', ['50%'])).toContain('cannot pass a %')
  expect(problemOfLaunch('C:\\a.CMD', ['50'])).toBeUndefined()
  expect(problemOfLaunch('C:\\a.EXE', ['50%'])).toBeUndefined()
})
