export interface BackupRules {
  readonly everyMs: number
  readonly kept: number
}

export interface BackupPlan {
  readonly dueAtMs: number
  /** What makes room for the next backup. It never includes the newest backup. */
  readonly before: readonly string[]
  /** What goes once the next backup is whole. */
  readonly after: readonly string[]
}

const STAMP = /^(\d{4}-\d\d-\d\dT\d\d)(\d\d)(\d\d)Z-(\w+)\.backup(\.\w+\.unfinished)?$/

export function backupNameOf(hubId: string, wallMs: number): string {
  return `${new Date(wallMs).toISOString().slice(0, 19).replaceAll(':', '')}Z-${hubId}.backup`
}

/** This hub's whole backups, oldest first. */
export function wholeBackups(names: readonly string[], hubId: string, wallMs: number): readonly string[] {
  const { before, after } = planBackup(names, hubId, { everyMs: 0, kept: 1 }, wallMs)
  return [...before, ...after].filter(name => name.endsWith('.backup'))
}

/** Only the files of this hub count. So a hub that starts empty after the loss of its disk deletes none of the backups that could save it. */
export function planBackup(
  names: readonly string[],
  hubId: string,
  { everyMs, kept }: BackupRules,
  wallMs: number,
): BackupPlan {
  const own = names.toSorted().flatMap(name => {
    const [, hour, minute, second, id, unfinished] = STAMP.exec(name) ?? []
    const atMs = Date.parse(`${hour}:${minute}:${second}Z`)
    // A file from a clock that was wrong must neither delay backups nor displace them.
    return id === hubId && atMs <= wallMs ? { name, atMs, isWhole: unfinished === undefined } : []
  })
  const whole = own.filter(({ isWhole }) => isWhole)
  const before = [...own.filter(({ isWhole }) => !isWhole), ...whole.slice(0, -Math.max(1, kept - 1))]
  return {
    dueAtMs: (whole.at(-1)?.atMs ?? -Infinity) + everyMs,
    before: before.map(({ name }) => name),
    after: kept === 1 ? whole.slice(-1).map(({ name }) => name) : [],
  }
}
