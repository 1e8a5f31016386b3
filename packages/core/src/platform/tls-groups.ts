import { getFips } from 'node:crypto'
import tls, { type SecureContextOptions } from 'node:tls'

/** For OpenSSL from 3.5 on, and for earlier versions. A client sends a key share for each group with `*`. */
const GROUP_LISTS = [
  '*X25519MLKEM768:*X25519:SecP256r1MLKEM768:SecP384r1MLKEM1024:P-256:P-384:P-521:X448:ffdhe2048:ffdhe3072',
  'X25519:P-256:P-384:P-521:X448:ffdhe2048:ffdhe3072',
]

let supported: string | undefined

/**
 * Prefers X25519 for the key exchange. Some systems prefer P-384, whose handshakes cost four times as much. FIPS mode,
 * a changed `tls.DEFAULT_ECDH_CURVE` and other runtimes keep their own choice.
 *
 * @internal
 */
export function preferredGroups(): Pick<SecureContextOptions, 'ecdhCurve'> {
  const isNode = (process.versions['deno'] ?? process.versions['bun']) === undefined
  if (!isNode || getFips() !== 0 || tls.DEFAULT_ECDH_CURVE !== 'auto') return {}
  return { ecdhCurve: (supported ??= GROUP_LISTS.find(isSupported) ?? 'auto') }
}

function isSupported(ecdhCurve: string): boolean {
  try {
    tls.createSecureContext({ ca: [], ecdhCurve })
    return true
  } catch {
    return false
  }
}
