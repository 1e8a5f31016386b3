// @module-tag linux
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { eventually, freePort, TestProcess } from '@conclave/testing'
import { expect, test } from 'vitest'
import { conclave, disposable, start } from '../../hub/support/command.ts'
import { hubScene } from '../../hub/support/scene.ts'

const folder = fileURLToPath(new URL('../../../examples/python', import.meta.url))

test('example - a handler passes its tasks to a service in Python, which comes back after a kill', async () => {
  await using scene = await hubScene()
  const port = String(await freePort())
  const [up, worker, add] = /```sh\n([^`]*)/
    .exec(readFileSync(`${folder}/README.md`, 'utf8'))![1]!
    .split('\n')
    .map(line =>
      (line.replace('8000', port).match(/'.*'|[^\s&]+/g) ?? [])
        .map(word => word.replaceAll("'", ''))
        .slice(1),
    )
  const env = { CONCLAVE_CONNECT: scene.url, SERVICE_PORT: port }
  await using _agent = start(up!, env, folder)
  await using _worker = disposable(new TestProcess(process.execPath, worker!, { env, cwd: folder }))
  const operator = await scene.connectAs('operate')
  const pid = await eventually(
    async () => (await operator.status()).agents[0]?.copies?.find(({ state }) => state === 'up')?.pid,
  )
  process.kill(pid, 'SIGKILL')
  expect(await conclave(add!, env)).toMatchObject({ code: 0, stdout: '4' })
})
