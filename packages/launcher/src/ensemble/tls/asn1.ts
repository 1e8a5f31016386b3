import { createRequire } from 'node:module'
import type * as Schema from '@peculiar/asn1-schema'
import type * as X509 from '@peculiar/asn1-x509'
// Both libraries need this peer, and Yarn installs no peers.
import type {} from 'asn1js'

type Libraries = typeof Schema & typeof X509

let libraries: Libraries | undefined

/**
 * Loads the libraries at the first call. They would slow each start of a hub, which rarely writes a certificate. `import()` does
 * not do, because released functions such as `newAccess` are synchronous.
 */
export function asn1(): Libraries {
  return (libraries ??= {
    ...(createRequire(import.meta.url)('@peculiar/asn1-schema') as typeof Schema),
    ...(createRequire(import.meta.url)('@peculiar/asn1-x509') as typeof X509),
  })
}
