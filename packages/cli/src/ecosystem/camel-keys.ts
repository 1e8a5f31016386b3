// pm2 also accepts each key in camel case.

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

/** Renames the camel-case keys of an app. The usual spelling wins. */
export function withSnakeKeys(app: Values): Values {
  const isCamel = (key: string): boolean =>
    !KEYS.has(key) && KEYS.has(snakeCaseOf(key)) && !app[snakeCaseOf(key)]
  const entries = Object.entries(app)
  return Object.fromEntries([
    ...entries.filter(([key]) => !isCamel(key)),
    ...entries.filter(([key]) => isCamel(key)).map(([key, value]) => [snakeCaseOf(key), value] as const),
  ])
}
