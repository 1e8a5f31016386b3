import { expect, test } from 'vitest'
import { Conversation } from '../../src/zookeeper-port/conversation.ts'

const byteByByte = (bytes: Buffer, pass: (byte: Buffer) => Buffer) =>
  [...bytes].map(byte => pass(Buffer.of(byte))).filter(passed => passed.length > 0)

test('conversation - a word reaches the hub in one piece, and nothing after it does', () => {
  const conversation = new Conversation()
  expect(byteByByte(Buffer.from('ruok\nmore'), byte => conversation.fromClient(byte)).map(String)).toEqual([
    'ruok',
  ])
  expect(String(conversation.fromHub(Buffer.from('imok')))).toBe('imok')
})

test('conversation - frames pass unchanged, however they are split', () => {
  const conversation = new Conversation()
  const handshake = Buffer.concat([Buffer.of(0, 0, 0, 45), Buffer.alloc(45)])
  const ping = Buffer.from('00000008fffffffe0000000b', 'hex')
  const frames = Buffer.concat([handshake, ping])
  expect(byteByByte(frames, byte => conversation.fromClient(byte))).toEqual([handshake, ping])
  expect(byteByByte(frames, byte => conversation.fromHub(byte))).toEqual([handshake, ping])
})
