// Workers, callers, nodes and agents that die or fail.

import { expect } from 'vitest'
import { type Stage, outputOf, printed, test } from '../support/stage.ts'

test('dead process - a worker with one slot repeats only its running task', async ({ stage }) => {
  await stage.hub()
  const queue = (await stage.connect()).queue('q')
  await queue.addMany(Array.from({ length: 1_000 }, (_, input) => ({ task: 'note', input })))
  const text = `const file = fs.openSync('runs', 'a')
    await (await conclave.connectCluster()).queue('q').work({ note(number) {
      fs.writeSync(file, number + ' ')
      if (String(number) === process.env.CRASH_AT) process.kill(process.pid, 'SIGKILL')
    } })`
  await stage.script(text, { CRASH_AT: '700' }).ended
  stage.script(text)
  await queue.drained()
  expect(
    stage
      .read('runs')
      .split(' ')
      .filter((number, at, all) => all.indexOf(number) < at),
  ).toEqual(['700'])
})

test('dead process - a node that fails exits with code 1', async ({ stage }) => {
  await stage.server()
  const node = stage.script(
    "await conclave.joinCluster({ connect: process.env.CONCLAVE_CONNECT }); console.log('joined')",
  )
  await printed(node, 'joined')
  await (await stage.connect()).zk.setData('/conclave/default', '{"format":999}')
  expect((await node.ended).code).toEqual(1)
})

test('dead process - an agent with a fixed agentId starts again', async ({ stage }) => {
  await stage.hub()
  const connect = /conclave:\/\/[^'\s]+/.exec(await outputOf(stage.conclave('hub secrets add app')))![0]
  const options = { connect, agentId: 'web', nodes: 0, command: ['true'], sessionTimeoutMs: 4_000 }
  const first = stage.script(`await conclave.startAgent(${JSON.stringify(options)}); console.log('started')`)
  await printed(first, 'started')
  await first.kill()
  expect(stage.own(await (await stage.library()).startAgent(options)).id).toEqual('web')
})

/** Its handler runs until the file `go` exists. */
async function startWorker(stage: Stage, env = {}) {
  const worker = stage.script(
    `
    await (await conclave.connectCluster()).queue('q').work({ async hold(name, { signal, attempt }) {
      console.log('began', name)
      while (!signal.aborted && !fs.existsSync('go')) await new Promise(resolve => setTimeout(resolve, 50))
      if (signal.aborted) console.log('aborted', name)
      signal.throwIfAborted()
      return attempt
    } }, { concurrency: 2 })
    console.log('working')`,
    env,
  )
  await printed(worker, 'working')
  return worker
}

test("dead process - a caller's call is aborted", async ({ stage }) => {
  await stage.hub()
  const worker = await startWorker(stage)
  const caller = stage.script(
    "await (await conclave.connectCluster()).call('hold', 'call', { timeoutMs: 600_000 })",
  )
  await printed(worker, 'began')
  await caller.kill()
  await printed(worker, 'aborted')
  expect(worker.stdout).toEqual('working\nbegan call\naborted call\n')
})
