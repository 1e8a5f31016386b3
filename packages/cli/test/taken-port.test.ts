import { ListenError } from '@conclave/core'
import { expect, onTestFinished, test } from 'vitest'
import { explainTakenPort } from '../src/commands/hub/taken-port.ts'

test.for([
  ['darwin', 7000, true],
  ['darwin', 7100, false],
  ['linux', 7000, false],
] as const)('hub - on %s, the taken port %i names AirPlay: %s', ([system, port, isAirPlay]) => {
  const { platform } = process
  Object.defineProperty(process, 'platform', { value: system })
  onTestFinished(() => void Object.defineProperty(process, 'platform', { value: platform }))
  const cause = Object.assign(new Error('in use'), { code: 'EADDRINUSE', address: '0.0.0.0', port })
  const { message } = explainTakenPort(new ListenError({ host: '0.0.0.0', port }, cause), {
    dataDir: 'data',
    port,
  })
  expect(message).toContain('choose another with --port')
  expect(message.includes('AirPlay Receiver')).toBe(isAirPlay)
})
