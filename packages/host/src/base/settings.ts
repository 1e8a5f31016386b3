import { existsSync } from 'node:fs'
import { parseConnectSetting, unquote } from '@conclave/client'
import { consoleLogger, definedOf, expandHome, MAX_TIMER_MS, parseDuration, UsageError } from '@conclave/core'
import { readClientConfig, type ClientConfig } from './client-config.ts'

export const CONNECT_VARIABLE = 'CONCLAVE_CONNECT'
export const CLIENT_CONFIG_VARIABLE = 'CONCLAVE_CLIENT_CONFIG'
export const SESSION_TIMEOUT_VARIABLE = 'CONCLAVE_SESSION_TIMEOUT'

/** Returns a variable without its quotes and white space. */
export function variable(name: string): string | undefined {
  const text = process.env[name]
  return text === undefined || namesFile(text) ? text : unquote(text)
}

/** Returns the connect string of a setting. Throws `UsageError`. */
export function checkedConnect(setting: string, place?: string): string {
  return setting.startsWith('embedded:') && namesFile(setting) ? setting : parseConnectSetting(setting, place)
}

/** Releases up to 0.5.0 took quotes and spaces for a part of a folder's name, and may have stored data there. */
function namesFile(setting: string): boolean {
  return setting !== unquote(setting) && existsSync(setting.replace(/^embedded:/, ''))
}

/** The connection of a program that names no servers. A variable wins over the file, as for the commands. Throws `UsageError`. */
export function connectionOfEnvironment(): ClientConfig {
  // In development, an empty variable is the usual way to unset it. In production, it is usually a missing secret.
  if (variable(CONNECT_VARIABLE) === '' && process.env['NODE_ENV'] !== 'production') {
    warnOfEmptyVariable()
    return {}
  }
  const file = variable(CLIENT_CONFIG_VARIABLE)
  return {
    ...(file ? readClientConfig(expandHome(file)) : {}),
    ...definedOf({
      connect: connectOfEnvironment(),
      sessionTimeoutMs: sessionTimeoutOf(variable(SESSION_TIMEOUT_VARIABLE)),
    }),
  }
}

let hasWarned = false

function warnOfEmptyVariable(): void {
  if (hasWarned) return
  hasWarned = true
  consoleLogger('warn').log(
    'warn',
    `${CONNECT_VARIABLE} is empty, so Conclave uses a private server, and shares no locks or queues with other machines. Set the variable to the URL of a hub, or to 'embedded:' for a private server.`,
  )
}

function connectOfEnvironment(): string | undefined {
  const text = process.env[CONNECT_VARIABLE]
  return text === undefined ? undefined : checkedConnect(text, CONNECT_VARIABLE)
}

function sessionTimeoutOf(text: string | undefined): number | undefined {
  if (!text) return undefined
  const timeoutMs = parseDuration(text) ?? 0
  if (timeoutMs >= 1 && timeoutMs <= MAX_TIMER_MS) return timeoutMs
  throw new UsageError(`${SESSION_TIMEOUT_VARIABLE} must be a duration from 1ms to 24 days, such as 30s`)
}
