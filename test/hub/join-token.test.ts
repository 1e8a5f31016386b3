import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { BIN, runConclave } from '../support/conclave.ts'
import { conclave } from './support/command.ts'

const VARIABLES = { CONCLAVE_HUB_PEERS: 'a,b,c', CONCLAVE_HUB_SECRET: 'shared' }
const newToken = async () => (await conclave(['hub', 'token'], VARIABLES)).stdout

test('join token - join prints the variables, and neither takes nor repeats an argument', async () => {
  const token = await newToken()
  expect(await runConclave(['hub', 'join'], { input: token })).toMatchObject({
    code: 0,
    stdout: 'CONCLAVE_HUB_PEERS=a,b,c\nCONCLAVE_HUB_SECRET=shared\n',
  })
  for (const word of [token, `--token=${token}`]) {
    const { code, output } = await conclave(['hub', 'join', word])
    expect(code).toBe(2)
    expect(output).not.toContain(token.slice(16, 40))
  }
})

test('join token - the prompt echoes nothing', { tags: ['linux'] }, async () => {
  const token = await newToken()
  const terminal = spawn('script', ['-qec', `'${process.execPath}' '${BIN}' hub join`, '/dev/null'])
  let screen = ''
  terminal.stdout.on('data', text => (screen += text))
  await eventually(() => screen.includes('Join token: '))
  terminal.stdin.write(`# a comment\r${token}\r`)
  expect(await once(terminal, 'close')).toEqual([0, null])
  expect(screen).toContain('CONCLAVE_HUB_PEERS=a,b,c')
  expect(screen).not.toContain('conclave-join')
})
