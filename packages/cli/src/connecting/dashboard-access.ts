import type { Gateway, Tokens } from '@conclave/gateway'
import { logsJson } from '@conclave/host/base/json-log'
import { say, sayAt, warn } from '../terminal/output.ts'

/** The write token can come from here, so that it is the same after a restart. */
export const TOKEN_VARIABLE = 'CONCLAVE_DASHBOARD_TOKEN'
/** The environment variable with the read-only token. */
export const READ_TOKEN_VARIABLE = 'CONCLAVE_DASHBOARD_READ_TOKEN'

/** An empty variable counts as unset. */
export function tokensOfEnvironment(env: NodeJS.ProcessEnv = process.env): Tokens {
  return { read: env[READ_TOKEN_VARIABLE] || undefined, write: env[TOKEN_VARIABLE] || undefined }
}

/** Prints the address of the dashboard. Unless it is random and the owner needs it, the token goes only to a terminal, and so into no log. */
export function tellDashboard(gateway: Gateway, view = '', hasTokensFile = false): void {
  if (logsJson() || hasTokensFile) {
    const url = `${gateway.url}/${view}`
    sayAt('info', `The dashboard is at ${url}`, { url })
    if (hasTokensFile || gateway.admitsOwner || tokensOfEnvironment().write !== undefined) return
    return warn(`a log never contains the dashboard's random token: set your own in ${TOKEN_VARIABLE}`)
  }
  const variable = [TOKEN_VARIABLE, READ_TOKEN_VARIABLE].find(name => process.env[name] === gateway.token)
  if (!gateway.admitsOwner && (variable === undefined || process.stderr.isTTY))
    return say(`The dashboard is at ${gateway.urlWithToken}${view}`)
  say(`The dashboard is at ${gateway.url}/${view}`)
  if (!gateway.admitsOwner)
    return say(`To sign in, add ?token= and the value of ${variable!} to that address.`)
  const way = process.stderr.isTTY ? gateway.urlWithToken : `set it in ${TOKEN_VARIABLE}`
  say(`Other users of this machine need a token: ${way}`)
}
