/**
 * Names a replica for people: `shop.2 on host-1`, or `replica 2 on host-1` for the unnamed program. Without a host, the name
 * of a named program's replica is also its log label. @internal
 */
export function replicaName(program: string | null | undefined, place: number, host?: string): string {
  const local = typeof program === 'string' ? `${program}.${place}` : `replica ${place}`
  return host === undefined ? local : `${local} on ${host}`
}
