import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { TemporaryFolder } from '@conclave/testing'
import { beforeAll, expect, test } from 'vitest'
import { readText } from '../architecture/repository.ts'
import { findBreaks } from './surface/find-breaks.ts'
import { recordExports } from './surface/record-exports.ts'

// The comparison with the records must find each kind of break, and must allow each kind of addition.

type Change = readonly [what: string, before: string, after: string]

/** Each row declares `X`. Programs build `X` if `takesX` exists, and receive it otherwise. */
const TAKES = 'export declare function takesX(x: X): void;'
const input = (what: string, before: string, after: string): Change => [
  what,
  `export interface X { ${before} } ${TAKES}`,
  `export interface X { ${after} } ${TAKES}`,
]
const both =
  (head: string) =>
  (what: string, before: string, after: string): Change => [
    what,
    `export ${head.replace('…', before)}`,
    `export ${head.replace('…', after)}`,
  ]
const output = both('interface X { … }')
const func = both('declare function X…;')
const member = both('declare class X { #private; … }')
const alias = both('type X = …;')

const BROKEN_EXPORTS: readonly Change[] = [
  ['a function is gone', 'export declare function X(): void;', ''],
  ['a type is gone', 'export interface X { a: 1 }', ''],
  ['a class is only a type', 'export declare class X { a: 1 }', 'export interface X { a: 1 }'],
  [
    'a class is an object',
    'export declare class X { private constructor() }',
    'export interface X {} export declare const X: {};',
  ],
  ['a constant has another value', 'export declare const X = 1;', 'export declare const X = 2;'],
  func('a function needs another argument', '(a: string): void', '(a: string, b: string): void'),
  func('a function has lost an optional parameter', '(a: string, b?: string): void', '(a: string): void'),
  func('a function accepts less', '(a: string | number): void', '(a: string): void'),
  func('a function can return nothing', '(): string', '(): string | undefined'),
  func('an unnamed option is gone', '(o?: { a?: 1; b?: 1 }): void', '(o?: { a?: 1 }): void'),
  func('a promised member is gone', '(): Promise<{ a: 1; b?: 1 }[]>', '(): Promise<{ a: 1 }[]>'),
  member('a method is gone', 'a(): void', ''),
  member('a method accepts less', 'a(b: string | number): void', 'a(b: string): void'),
  member('an overload is gone', 'a(b: string): 1; a(b: number): 2', 'a(b: number): 2'),
  member('a static method is gone', 'static a(): void', ''),
  member('a setter is gone', 'set a(b: number)', ''),
  member('a property is read-only', 'a: number', 'readonly a: number'),
  member('a constructor accepts less', 'constructor(a: string | number)', 'constructor(a: string)'),
  member('an error has another code', "readonly code: 'A'", "readonly code: 'B'"),
  input('an option is gone', 'a?: 1; b?: 1', 'a?: 1'),
  input('a nested option is gone', 'a?: { b?: 1; c?: 1 }', 'a?: { b?: 1 }'),
  input('an option is required', 'a?: 1', 'a: 1'),
  input('a new option is required', 'a?: 1', 'a?: 1; b: 1'),
  input('an option refuses undefined', 'a?: 1 | undefined', 'a?: 1'),
  output('a field is gone', 'a: 1; b: 1', 'a: 1'),
  output('a field is optional', 'a: 1', 'a?: 1'),
  output('a field has another type', 'a: number', 'a: bigint'),
  alias('a state is gone', "'a' | 'b'", "'a'"),
  alias(
    'an event has lost a field',
    "{ is: 'a'; b: 1 } | { is: 'c'; b: 1 }",
    "{ is: 'a' } | { is: 'c'; b: 1 }",
  ),
]

const EXTENDED_EXPORTS: readonly Change[] = [
  func('a function has a new optional parameter', '(a: string): void', '(a: string, b?: string): void'),
  func('a function accepts more', '(a: string): void', '(a: string | number): void'),
  member('a class has a new method', 'a(b: X): X', 'a(b: X): X; c(): void'),
  member(
    'a constructor has a new overload',
    'constructor(a: 1)',
    'constructor(a: 1); constructor(b: 2, c: 3)',
  ),
  input('there is a new option', 'a?: 1', 'a?: 1; b?: 1'),
  output('there is a new field', 'a: 1', 'a: 1; b: 1'),
  alias('there is a new state', "'a' | 'b'", "'a' | 'b' | 'c'"),
]

/** The first text names a line in the record of 3a6d54c. The other two are a part of this line, and its replacement. */
type Edit = readonly [what: string, name: string, before: string | RegExp, after: string]

const BROKEN_INTERFACES: readonly Edit[] = [
  ['a command is gone', 'conclave_top', /.*/, ''],
  ['a flag is gone', 'conclave_run', '"--unordered"?: true; ', ''],
  ['a flag needs a value', 'conclave_status', '"--json"?: true', '"--json"?: string'],
  ['a flag has lost a choice', 'conclave_schedules_set', '"static" | ', ''],
  ['a command needs another argument', 'conclave_jobs_show', '[string]', '[string, string]'],
  ['a field of --json is gone', 'json_status', 'attempts: number; ', ''],
  ['a value of --json is gone', 'json_jobs_show', '"paused" | ', ''],
  ['a field of --json has another type', 'json_jobs_list', 'taskCount: number', 'taskCount: string'],
  ['a route is gone', 'GET_health_live_response', /.*/, ''],
  ['a route needs a new parameter', 'GET_sessions_request', '{  }', '{ server: string }'],
  ['a route has another status', 'GET_health_ready_response', '204', '200'],
  ['a metric is gone', 'metrics_gateway', 'conclave_nodes:', 'conclave_node_count:'],
  ['an error code is gone', 'error_codes', 'USAGE: true; ', ''],
]

const EXTENDED_INTERFACES: readonly Edit[] = [
  ['there is a new flag', 'conclave_up', '"-n"?', '"--new"?: true; "-n"?'],
  ['--json has a new field and a new value', 'json_nodes', 'state: ', 'added: number; state: "new" | '],
]

const exportChanges = [...BROKEN_EXPORTS, ...EXTENDED_EXPORTS]
const nameOf = (what: string): string => `X${exportChanges.findIndex(([each]) => each === what)}`
let broken: ReadonlySet<string>

function moduleOf(side: 1 | 2): string {
  return exportChanges.map(change => change[side].replaceAll('X', nameOf(change[0]))).join('\n')
}

async function recordOf(declarations: string, earlier: readonly string[] = []): Promise<string> {
  await using checkout = new TemporaryFolder()
  const folder = join(checkout.path, 'packages', 'today')
  mkdirSync(folder, { recursive: true })
  writeFileSync(
    join(folder, 'package.json'),
    JSON.stringify({ name: 'today', exports: { '.': { types: 'index.d.ts' } } }),
  )
  writeFileSync(join(folder, 'index.d.ts'), declarations)
  return recordExports(checkout.path, earlier).replace("from 'today'", "from './today.ts'")
}

function edited(line: string): string {
  const edit = [...BROKEN_INTERFACES, ...EXTENDED_INTERFACES].find(([, name]) =>
    line.includes(`type ${name} =`),
  )
  if (edit === undefined) return line
  expect(line).toMatch(edit[2])
  return line.replace(edit[2], edit[3])
}

beforeAll(async () => {
  const interfaces = readText('test/releases/3a6d54c/interfaces.d.ts')
  const today = `${interfaces.split('\n').map(edited).join('\n')}\n${moduleOf(2)}`
  const breaks = await findBreaks([await recordOf(moduleOf(1)), interfaces], today)
  broken = new Set(breaks.flat().map(({ name }) => name.replace('today.', '')))
})

const breaking = [...BROKEN_EXPORTS.map(([what]) => [what, nameOf(what)]), ...BROKEN_INTERFACES]

test.each(breaking)('planted breaks - %s', (_what, name) => {
  expect([...broken]).toContain(name)
})

test('planted breaks - additions and unchanged lines are no breaks', () => {
  const planted = new Set(breaking.map(([, name]) => name))
  expect([...broken].filter(name => !planted.has(name))).toEqual([])
})

test('records - keep an internal name only if an earlier record has it', async () => {
  const declarations = `/** @internal */
export declare function promised(): void;
/**
 * Has a longer comment.
 *
 * @internal
 */
export declare class Hidden {}
export interface Offered { /** @internal */ a: 1 }
export type AlsoOffered = 1;`
  const record = await recordOf(declarations, [await recordOf('export declare function promised(): void;')])
  expect(record.match(/today\.[A-Z]\w+|today\.promised/g)).toEqual([
    'today.promised',
    'today.Offered',
    'today.AlsoOffered',
  ])
})
