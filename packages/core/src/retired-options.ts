// Programs, units and ecosystem files of 0.10.0 pass these options. Each asks for what always happens, so it has no effect.

import { UsageError } from './errors.ts'
import { isRecord } from './json.ts'

const RETIRED = {
  connection: ['defaults', 'shedLoad', 'closeWebSockets', 'passSignal'],
  service: ['prefetch', 'preferReachable', 'rejectOnFailover'],
  testCluster: ['awaitSlowSubscribers'],
  app: ['defaults', 'openStdin', 'preferDeployEnv'],
} as const

type Place = keyof typeof RETIRED
type Name<Where extends Place> = (typeof RETIRED)[Where][number]

/** Options that 0.10.0 needed. They have no effect. */
export type RetiredOptions<Where extends Place> = {
  readonly [Key in Name<Where>]?: (Key extends 'defaults' ? string : boolean) | undefined
}

/** @internal */
export function isRetired(place: Place, name: string): boolean {
  return RETIRED[place].some(each => each === name)
}

/** Throws `UsageError` for a value that asks for another behaviour. `label` names the flag or key. @internal */
export function checkRetired(name: string, value: unknown, label: string = name): void {
  if (value === undefined || value === (name === 'defaults' ? '0.10' : true)) return
  const reason =
    name === 'defaults' ? 'the recommended settings are the defaults' : 'its behaviour is always on'
  throw new UsageError(`${label} is no longer an option, because ${reason}; remove it`)
}

/** Throws `UsageError`. Invalid options stay as they are, so that the call reports them. @internal */
export function withoutRetired<Where extends Place, Options extends object>(
  place: Where,
  options: Options,
): Omit<Options, Name<Where>> {
  if (!isRecord(options) || !RETIRED[place].some(name => name in options)) return options
  for (const name of RETIRED[place]) checkRetired(name, options[name])
  return Object.fromEntries(Object.entries(options).filter(([name]) => !isRetired(place, name))) as Options
}
