import { checkStrictly } from './strict-options.ts'

const OPTIONS = {
  drain: { signal: true },
  scale: { name: true },
  restart: {
    name: true,
    host: true,
    onHost: true,
    onWarning: true,
    restartId: true,
    apply: true,
    trialMs: true,
    bakeMs: true,
    allowLongPolls: true,
    onBake: true,
    signal: true,
  },
  rotateSecret: { signal: true },
  backup: {
    valuesFolder: true,
    allowMissingValues: true,
    allowIncomplete: true,
    isDraft: true,
    superuser: true,
    signal: true,
  },
  restore: {
    force: true,
    replaceZnodes: true,
    superuser: true,
    paused: true,
    keepStopped: true,
    valuesFolder: true,
    signal: true,
  },
  'store.get': { signal: true },
  'store.set': { abandon: true, signal: true },
  'store.off': { abandon: true, signal: true },
  'store.hold': { forMs: true, signal: true },
  'store.keep': { forMs: true, maxBytes: true, signal: true },
} as const

export type OperatorCommand = keyof typeof OPTIONS

/** Throws `UsageError`. Returns the options that the command knows, because only those can travel to a hub. */
export function commandOptions<Options extends object>(command: OperatorCommand, options: Options): Options {
  checkStrictly(command, options, OPTIONS[command])
  const names = Object.keys(OPTIONS[command])
  return Object.fromEntries(names.map(name => [name, Reflect.get(options, name)])) as Options
}
