/** The constant `ZooKeeperServer.superSecret` of Apache's public source code. */
const SECRET = 0xb3415c00n
/** The linear congruential generator of `java.util.Random`, as its documentation specifies it. */
const MULTIPLIER = 0x5deece66dn
const INCREMENT = 0xbn
const MASK = (1n << 48n) - 1n

/**
 * The password that Apache ZooKeeper gives to a session. It consists of 16 bytes that depend only on the
 * session id, so everybody who knows the id can calculate it.
 *
 * @internal
 */
export function apachePassword(sessionId: bigint): Buffer {
  const password = Buffer.alloc(16)
  let seed = (sessionId ^ SECRET ^ MULTIPLIER) & MASK
  for (let at = 0; at < 16; at += 4) {
    seed = (seed * MULTIPLIER + INCREMENT) & MASK
    password.writeUInt32LE(Number(seed >> 16n), at)
  }
  return password
}
