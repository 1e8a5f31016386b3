import { namespaceOf } from '../state/quotas.ts'
import type { ServerFacts } from './server-facts.ts'

/** A metric with one value for each key. */
export interface KeyedFigure {
  readonly name: string
  readonly kind: 'gauge' | 'counter'
  readonly byKey: ReadonlyMap<string, number>
}

/** Apache's five metrics of quotas. A hard limit counts instead of the soft one, and -1 means that there is none. */
export function quotaFigures({ state, stats }: ServerFacts): KeyedFigure[] {
  const gauges = new Map<string, Map<string, number>>()
  for (const { path, limits, used } of state.tree.quotas.all()) {
    const values = {
      quota_count_limit_per_namespace: limits.countHardLimit > -1 ? limits.countHardLimit : limits.count,
      quota_bytes_limit_per_namespace: limits.byteHardLimit > -1 ? limits.byteHardLimit : limits.bytes,
      quota_count_usage_per_namespace: used.count,
      quota_bytes_usage_per_namespace: used.bytes,
    }
    for (const [name, value] of Object.entries(values)) {
      const byKey = gauges.get(name) ?? new Map<string, number>()
      const sum = byKey.get(namespaceOf(path)) ?? -1
      gauges.set(name, byKey.set(namespaceOf(path), sum < 0 ? value : sum + Math.max(0, value)))
    }
  }
  return [
    ...[...gauges].map(([name, byKey]) => ({ name, kind: 'gauge' as const, byKey })),
    { name: 'quota_exceeded_error_per_namespace', kind: 'counter' as const, byKey: stats.quotaRefusals },
  ].filter(({ byKey }) => byKey.size > 0)
}
