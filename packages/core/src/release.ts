import { ConclaveError } from './errors.ts'

/** The release of Conclave. It equals the version in `package.json`, which a bundled program cannot read. @internal */
export const CONCLAVE_VERSION = '0.11.0'

/** The oldest release that can run beside this release. A peer that names no release counts as this one. @internal */
export const OLDEST_PEER_RELEASE = '0.10.0'

/** Compares the numbers of two releases, so 0.9.0 is earlier than 0.10.0. @internal */
export function isEarlierRelease(release: string, other: string): boolean {
  const [own, others] = [release, other].map(each => each.split('.', 3).map(part => parseInt(part, 10)))
  const at = own!.findIndex((part, index) => part !== others![index])
  return at >= 0 && own![at]! < others![at]!
}

/** Refuses a process whose release is too old. `who` begins the sentence. @internal */
export function oldReleaseError(who: string, release: string): ConclaveError {
  return new ConclaveError(
    `${who} runs Conclave ${release}, which cannot run beside ${CONCLAVE_VERSION}; upgrade to ${OLDEST_PEER_RELEASE} first, or stop all processes`,
    { code: 'OLD_RELEASE' },
  )
}

/** Returns the refusal of a peer that names this release, or `undefined` if the peer may take part. @internal */
export function refusalOfRelease(who: string, release: unknown): ConclaveError | undefined {
  const isOld = typeof release === 'string' && isEarlierRelease(release, OLDEST_PEER_RELEASE)
  return isOld ? oldReleaseError(who, release) : undefined
}
