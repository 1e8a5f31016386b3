// The children of a program under `lock`, `elect` and `services register`.

import { expect } from 'vitest'
import { type Stage, printed, test } from '../support/stage.ts'

/** Sends SIGTERM to a command whose program handles the signal, and waits for a child. Resolves to what the program has seen. */
async function stopParent(stage: Stage, command: string, onSignal: string = ''): Promise<string> {
  await stage.server()
  stage.write(
    'parent.cjs',
    `let signals = 0
    const child = require('node:child_process').spawn('sleep', ['600'])
    process.on('SIGTERM', () => { signals++; ${onSignal} })
    child.on('exit', (_, signal) => setTimeout(() => console.log(signals, signal), 100))
    console.error('running')`,
  )
  const guard = stage.conclave(`${command} -- node parent.cjs`)
  await printed(guard, 'running')
  guard.signal('SIGTERM')
  await guard.ended
  return guard.stdout.trim()
}

test('lock - stops the child that its program waits for', async ({ stage }) => {
  expect(await stopParent(stage, 'lock /job')).toEqual('1 SIGTERM')
})

test.for(['lock /job', 'elect /job', 'services register web'])(
  '--stop-children-after - sets the delay of %s',
  async (command, { stage }) => {
    const killLater = "setTimeout(() => child.kill('SIGKILL'), 30_000).unref()"
    expect(await stopParent(stage, `${command} --stop-children-after 0`, killLater)).toBe('1 SIGTERM')
  },
)

test('--stop-children-after never - leaves the children to the program', async ({ stage }) => {
  const killLater = "setTimeout(() => child.kill('SIGKILL'), 500)"
  expect(await stopParent(stage, 'lock /job --stop-children-after never', killLater)).toBe('1 SIGKILL')
})

test('lock - leaves a child running while its program shuts down', async ({ stage }) => {
  await stage.server()
  stage.write(
    'parent.cjs',
    `const child = require('node:child_process').spawn('cat', { stdio: ['pipe', 'inherit'] })
    process.on('SIGTERM', () => setTimeout(() => child.stdin.end('saved'), 500))
    console.error('running')`,
  )
  const guard = stage.conclave('lock /job -- node parent.cjs')
  await printed(guard, 'running')
  guard.signal('SIGTERM')
  await guard.ended
  expect(guard.stdout.trim()).toEqual('saved')
})
