import { expect, test } from 'vitest'
import { checkSameNode, closeTimeoutOf, resolveWork } from '../../src/node/handlers/work-options.ts'
import { HandlerTable } from '../../src/node/handlers/handler-table.ts'

test('work - has defaults, and takes each option at its limit', () => {
  expect(resolveWork({})).toEqual({
    concurrency: 1,
    hasExplicitConcurrency: false,
    middleware: [],
    labels: [],
    maxBlockedMs: 60_000,
    settings: {},
  })
  const own = {
    concurrency: 1,
    middleware: [String],
    labels: ['a'],
    codeVersion: 'v'.repeat(64),
    maxBlockedMs: 1_000,
  }
  const settings = {
    lead: true,
    host: 'a',
    advertisedHost: 'b',
    port: 1,
    healthPort: 2,
    healthHost: 'c',
    valuesFolder: 'd',
  }
  expect(resolveWork({ ...own, ...settings })).toEqual({ ...own, hasExplicitConcurrency: true, settings })
})

test.each([
  [null, 'must be an object'],
  [4, 'must be an object'],
  [{ rateLimit: 1 }, 'pass rateLimit to queue.configure'],
  [{ limiter: 1 }, 'pass rateLimit to queue.configure'],
  [{ lable: 1 }, "work has no option 'lable'"],
  [{ concurrency: 0 }, 'concurrency is 0;'],
  [{ concurrency: NaN }, 'concurrency is NaN;'],
  [{ concurrency: '2' }, 'concurrency is "2";'],
  [{ middleware: [String, 1] }, 'middleware must be'],
  [{ labels: [''] }, 'labels must be'],
  [{ codeVersion: 1 }, 'codeVersion must have'],
  [{ codeVersion: 'v'.repeat(65) }, 'codeVersion must have'],
  [{ maxBlockedMs: 999 }, 'maxBlockedMs is 999;'],
  [{ maxBlockedMs: '2000' }, 'maxBlockedMs is 2000;'],
  [{ lead: 'no' }, 'lead must be true or false'],
  ...['host', 'advertisedHost', 'port'].map(
    name => [{ lead: false, [name]: 1 }, `leave out ${name}`] as const,
  ),
])('work - refuses the options %o', (options, message) => {
  expect(() => resolveWork(options as never)).toThrow(message)
})

test('work - a later worker may repeat the settings of the node, and change none', () => {
  checkSameNode({ host: 'a', healthPort: 1 }, { host: 'a', lead: true, port: 0 })
  expect(() => checkSameNode({ port: 1 }, { port: 2 })).toThrow(
    'port is 2, but the first worker of this connection has 1;',
  )
  expect(() => checkSameNode({}, { host: 'a' })).toThrow('has the default;')
})

test('close - can be the listener of a signal, and refuses a wrong timeout', () => {
  expect(['SIGTERM', null, {}, { timeoutMs: 0 }].map(each => closeTimeoutOf(each as never))).toEqual([
    undefined,
    undefined,
    undefined,
    0,
  ])
  for (const timeoutMs of [-1, '1', NaN])
    expect(() => closeTimeoutOf({ timeoutMs } as never)).toThrow(`timeoutMs is ${timeoutMs};`)
  expect(() => closeTimeoutOf({ force: true } as never)).toThrow("close has no option 'force'")
})

test.each([
  [null, 'work takes a function'],
  ['send', 'work takes a function'],
  [[String], 'work takes a function'],
  [{ send: 1 }, "the handler 'send' is not a function"],
  [{ '': String }, 'cannot be the name of a task'],
])('work - refuses the handlers %o', (handlers, message) => {
  expect(() => new HandlerTable('q', handlers)).toThrow(message)
})

test('work - takes the functions of a module, and finds each by its name and by itself', () => {
  const table = new HandlerTable('q', {
    [Symbol.toStringTag]: 'Module',
    limit: 3,
    text: String,
    count: Number,
  })
  expect([
    table.names,
    table.find(table.nameIn({ task: 'other#count', queue: 'q' }))('7', {} as never),
  ]).toEqual([['text', 'count'], 7])
  expect([table.nameOf(Number), table.nameOf(Date), new HandlerTable('q', String).nameOf(undefined)]).toEqual(
    ['count', undefined, undefined],
  )
})
