/** The first release with each capability that no field of a candidate or a greeting announces. */
export const FIRST_RELEASE_WITH = {
  store: '0.4.0',
  queueFormat2: '0.4.0',
  queueFormat3: '0.6.0',
} as const

/** A service that names no release in its `ready` has at most this release. */
export const LAST_UNNAMED_RELEASE = '0.5.0'

/** A node and its release of Conclave, such as `0.4.0`. */
export interface NodeRelease {
  readonly nodeId: string
  readonly release: string
}

export function isBefore(release: string, other: string): boolean {
  const [own, others] = [release, other].map(each => each.split('.', 3).map(part => parseInt(part, 10)))
  const at = own!.findIndex((part, index) => part !== others![index])
  return at >= 0 && own![at]! < others![at]!
}
