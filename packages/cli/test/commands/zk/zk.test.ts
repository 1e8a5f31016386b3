import { Command } from 'commander'
import { expect, test } from 'vitest'
import { complete } from '../../../src/commands/zk/completion.ts'
import { splitWords } from '../../../src/commands/zk/words.ts'

test('words - quotation marks group words only at their beginning', () => {
  expect(splitWords(` set /a  {"b":1} "two words" 'a "b"' ""`)).toEqual([
    'set',
    '/a',
    '{"b":1}',
    'two words',
    'a "b"',
    '',
  ])
})

test('completion - names of operations, their options, and paths', async () => {
  const commands = [new Command('get').option('-s', 'stat'), new Command('getAcl'), new Command('set')]
  const children: Record<string, string[]> = { '/': ['/b', '/a'], '/a': ['/a/x', '/a/xy', '/a/z'] }
  const completions = async (line: string): Promise<unknown> =>
    complete(line, commands, async parent => children[parent] ?? [])
  expect(await completions('ge')).toEqual([['get', 'getAcl'], 'ge'])
  expect(await completions('get -')).toEqual([['-s'], '-'])
  expect(await completions('get /')).toEqual([['/a', '/b'], '/'])
  expect(await completions('get -s /a/x')).toEqual([['/a/x', '/a/xy'], '/a/x'])
  expect(await completions('get /none/x')).toEqual([[], '/none/x'])
})

test('words - a comment has none, and a # elsewhere is data', () => {
  expect([' # note', 'set /a #fff'].map(splitWords)).toEqual([[], ['set', '/a', '#fff']])
})

test('completion - offers names with spaces in quotes, and goes on within quotes', async () => {
  const completions = (line: string) => complete(line, [], async () => ['/a b', "/a's b", '/c'])
  expect(await completions('get /a')).toEqual([["'/a b'", `"/a's b"`], '/a'])
  expect(await completions('get "/a ')).toEqual([['"/a b"'], '"/a '])
})
