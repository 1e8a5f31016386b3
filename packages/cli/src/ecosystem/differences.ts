// Says what differs from pm2 for the settings that Conclave does not follow.

import { snakeCaseOf } from './camel-keys.ts'

const CONSEQUENCES: readonly (readonly [keys: readonly string[], consequence: string])[] = [
  [['max_restarts', 'min_uptime'], 'a failing app restarts for ever'],
  [['exp_backoff_restart_delay'], 'the delay after repeated crashes is random, and grows to 30 s'],
  [['pid_file', 'pid'], 'no pid file is written'],
  [['source_map_support'], "source maps need node_args: '--enable-source-maps'"],
  [['treekill'], 'a stop always ends the child processes too'],
  [['watch_delay'], 'a restart follows as soon as the files stop changing'],
  [['append_env_to_name'], 'the name gets no suffix, unless you write append_env_to_name'],
  [
    ['io', 'pmx', 'trace', 'deep_monitoring', 'v8', 'event_loop_inspector'],
    'no monitoring code is loaded into an app',
  ],
  [['max_memory_restart'], 'there is no memory limit on Windows'],
]

/** pm2 reads these from its environment, and each changes how it runs or stops an app. */
const PM2_VARIABLES: Readonly<Record<string, string>> = {
  PM2_NODE_OPTIONS: 'put those options into node_args',
  PM2_KILL_SIGNAL: 'the stop signal is always SIGINT',
  PM2_KILL_TIMEOUT: 'set kill_timeout',
  PM2_KILL_USE_MESSAGE: 'set shutdown_with_message',
  PM2_GRACEFUL_LISTEN_TIMEOUT: 'set listen_timeout',
  PM2_PROCESS_INSTANCE_VAR: 'set instance_var',
  PROCESS_TITLE: 'the app must set process.title itself',
}

/** Returns one warning for all keys, or nothing. */
export function describeIgnoredKeys(keys: readonly string[], file: string): readonly string[] {
  if (keys.length === 0) return []
  const consequences = CONSEQUENCES.filter(([known]) => keys.some(key => known.includes(snakeCaseOf(key))))
  return [
    [
      `these keys of ${file} have no effect: ${keys.join(', ')}`,
      ...consequences.map(([, text]) => text),
    ].join('; '),
  ]
}

export function describeIgnoredVariables(isSet: (name: string) => boolean): readonly string[] {
  return Object.entries(PM2_VARIABLES)
    .filter(([name]) => isSet(name))
    .map(([name, advice]) => `the variable ${name} has no effect; ${advice}`)
}
