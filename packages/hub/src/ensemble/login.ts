import { answerChallenge, type SaslCredentials } from '@conclave/client'
import { JuteReader, JuteWriter, OpCode, ReplyHeader, SaslToken } from '@conclave/protocol'

const TIMEOUT_AT = 8

/**
 * Logs a connection in with SASL, unseen by its client. Yields requests, takes their replies, and returns the reply to the handshake.
 * Throws unless the server knows the password too.
 */
export function* logIn(
  handshakeReply: Buffer,
  credentials: SaslCredentials | undefined,
  nonce: string,
): Generator<Buffer, Buffer, Buffer> {
  const hasExpired = handshakeReply.readInt32BE(TIMEOUT_AT) <= 0
  if (credentials === undefined || hasExpired) return handshakeReply
  const { token, expectedProof } = answerChallenge(tokenOf(yield requestOf('')), credentials, nonce)
  if (tokenOf(yield requestOf(token)) !== expectedProof)
    throw new Error('the server does not know the password')
  return handshakeReply
}

function requestOf(token: string): Buffer {
  const writer = new JuteWriter()
  for (const field of [0, 0, OpCode.sasl]) writer.int32(field)
  SaslToken.write(writer, { token: Buffer.from(token) })
  writer.patchInt32(0, writer.length - 4)
  return writer.detach()
}

function tokenOf(reply: Buffer): string {
  const reader = new JuteReader(reply, 4, reply.length)
  ReplyHeader.read(reader)
  return Buffer.from(SaslToken.read(reader).token ?? []).toString()
}
