// Writes and renews certificates. Users' programs never need this entry point.

export { parseAuthority } from './ensemble/tls/authority.ts'
export { createAuthority, crossSign, DAY_MS, issue, selfSigned, toPem } from './ensemble/tls/certificates.ts'
export {
  CLIENT_CONFIG,
  CLIENT_FOLDER,
  firstCredentials,
  writeCredentials,
  type Issuing,
} from './ensemble/tls/credentials.ts'
export { planRenewal } from './ensemble/tls/renewal.ts'
