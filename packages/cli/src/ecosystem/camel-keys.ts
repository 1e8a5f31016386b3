// pm2 also accepts each key in camel case. 0.8.0 ignores those spellings, and every file that it starts must still start.
// So a key counts only if the file remains usable with it.

import { codeOf, messageOf } from '@conclave/core'

type Values = Readonly<Record<string, unknown>>

/** `append_env_to_name` is absent, because it would rename a running program. pm2 does not read `executeCommand` in time. */
const KEYS = new Set([
  'cron_restart',
  'disable_logs',
  'error_file',
  'exec_interpreter',
  'exec_mode',
  'filter_env',
  'ignore_watch',
  'increment_var',
  'instance_var',
  'kill_timeout',
  'listen_timeout',
  'log_date_format',
  'log_file',
  'log_type',
  'max_memory_restart',
  'merge_logs',
  'node_args',
  'out_file',
  'restart_delay',
  'shutdown_with_message',
  'stop_exit_codes',
  'wait_ready',
  'watch_options',
])

export function snakeCaseOf(key: string): string {
  return key.replace(/[A-Z]/g, letter => `_${letter.toLowerCase()}`)
}

export interface Planning<Plan> {
  /** Throws `UsageError`. */
  plan(apps: readonly Values[]): Plan
  /** Returns why the second plan may not start although the first does. */
  riskOf(before: Plan, after: Plan): string | undefined
}

/** Plans the apps with as many of their camel-case keys as possible. Each other key gets a warning. Throws `UsageError`. */
export function planWithCamelKeys<Plan>(
  given: readonly Values[],
  { plan, riskOf }: Planning<Plan>,
): { readonly plan: Plan; readonly warnings: readonly string[] } {
  const keys = given.flatMap((app, index) => camelKeysOf(app).map(key => ({ index, key })))
  const attempt = (apps: readonly Values[]): { readonly plan: Plan } | { readonly refusal: string } => {
    try {
      return { plan: plan(apps) }
    } catch (error) {
      if (codeOf(error) !== 'USAGE') throw error
      return { refusal: messageOf(error) }
    }
  }
  let apps = given.map(app => without(app, camelKeysOf(app)))
  const withKey = (list: readonly Values[], { index, key }: (typeof keys)[number]): Values[] =>
    list.with(index, { ...list[index], [snakeCaseOf(key)]: given[index]![key] })
  const first = attempt(apps)
  if ('refusal' in first) return { plan: plan(keys.reduce(withKey, apps)), warnings: [] }
  let best = first.plan
  const warnings: string[] = []
  for (const entry of keys) {
    const next = attempt(withKey(apps, entry))
    const reason = 'refusal' in next ? next.refusal : riskOf(best, next.plan)
    if (reason !== undefined) warnings.push(`${entry.key} has no effect: ${reason}`)
    else if ('plan' in next) [apps, best] = [withKey(apps, entry), next.plan]
  }
  return { plan: best, warnings }
}

/** The usual spelling wins. */
function camelKeysOf(app: Values): readonly string[] {
  return Object.keys(app).filter(
    key => !KEYS.has(key) && KEYS.has(snakeCaseOf(key)) && !app[snakeCaseOf(key)],
  )
}

function without(app: Values, keys: readonly string[]): Values {
  return Object.fromEntries(Object.entries(app).filter(([key]) => !keys.includes(key)))
}
