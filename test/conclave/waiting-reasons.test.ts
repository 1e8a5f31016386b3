import { createServer } from 'node:net'
import { eventually, freePort } from '@conclave/testing'
import { expect, onTestFinished, test } from 'vitest'
import { startConclave } from '../support/conclave.ts'

test('a command that waits for a server - tells a new reason, and does not repeat it', async () => {
  const port = await freePort()
  const args = ['status', '--connect', `127.0.0.1:${port}`, '--session-timeout', '2m']
  const status = startConclave(args)
  onTestFinished(async () => void (await status.kill()))
  const line = (reason: string) => `Waiting: cannot connect yet to 127.0.0.1:${port} (${reason}).\n`
  await eventually(() => status.stderr.includes(line('ECONNREFUSED')))
  let looks = 0
  const silent = createServer(socket =>
    socket.on('error', () => {}).on('data', word => String(word) === 'srvr' && looks++),
  ).listen(port, '127.0.0.1')
  onTestFinished(() => void silent.close())
  await eventually(() => looks >= 3)
  await status.kill()
  expect(status.stderr).toBe(line('ECONNREFUSED') + line('no answer'))
})
