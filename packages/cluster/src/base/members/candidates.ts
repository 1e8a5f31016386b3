import type { ZooKeeper } from '@conclave/client'
import { baseName, childPath } from '@conclave/protocol'
import { isInOffice } from '@conclave/recipes'
import { ignoring } from '../znodes/ignoring.ts'
import { ClusterLayout } from '../znodes/layout.ts'
import { readPublishedToken } from '../znodes/term-tokens.ts'
import { candidateOf, type Candidate } from './candidate-data.ts'

/** A candidate in the election of a cluster. */
export interface ListedCandidate {
  readonly path: string
  readonly czxid: bigint
  /** `undefined` if another program has created the candidate. */
  readonly node: Candidate | undefined
}

/** Reads the candidates of a cluster. Their data never change, so it reads each of them once. */
export class Candidates {
  readonly #zk: ZooKeeper
  readonly #layout: ClusterLayout
  readonly #path: string
  #known = new Map<string, ListedCandidate>()

  constructor(zk: ZooKeeper, layout: ClusterLayout) {
    this.#zk = zk
    this.#layout = layout
    this.#path = layout.election
  }

  /** The candidates from the oldest, which leads, to the newest. */
  async read(): Promise<readonly ListedCandidate[]> {
    const { children } = await this.#zk.getChildren(this.#path)
    const found = await Promise.all(children.map(name => this.at(childPath(this.#path, name))))
    const candidates = found.flatMap(place => place ?? []).sort((a, b) => Number(a.czxid - b.czxid))
    this.#known = new Map(candidates.map(place => [place.path, place]))
    return candidates
  }

  /** Returns the fencing token of the present leader or its stand-in, as of this call or later. */
  async officeToken(): Promise<bigint | undefined> {
    await this.#zk.sync(this.#path)
    const [first] = await this.read()
    if (first === undefined) return undefined
    const [election, stat] = await Promise.all([this.#zk.getData(this.#path), this.#zk.exists(first.path)])
    if (stat === null || !isInOffice(election.data, baseName(first.path))) return undefined
    const zxid = stat.mzxid > election.stat.mzxid ? stat.mzxid : election.stat.mzxid
    const published = await readPublishedToken(this.#zk, this.#layout)
    return published?.zxid === zxid ? published.token : zxid
  }

  /** Returns `undefined` if there is no such candidate. It may return a candidate that has left since the last `read`. */
  async at(path: string): Promise<ListedCandidate | undefined> {
    const known = this.#known.get(path)
    if (known !== undefined) return known
    const znode = await this.#zk.getData(path).catch(ignoring('NO_NODE'))
    // A persistent znode is not a candidate.
    if (znode === undefined || znode.stat.ephemeralOwner === 0n) return undefined
    return { path, czxid: znode.stat.czxid, node: candidateOf(znode.data) }
  }
}

/** Returns the sessions in which a node of this id is a candidate or a worker. @internal */
export async function sessionsOfNode(zk: ZooKeeper, cluster: string, nodeId: string): Promise<bigint[]> {
  const layout = new ClusterLayout(cluster)
  const line = (await zk.exists(layout.election)) === null ? [] : await new Candidates(zk, layout).read()
  const paths = line.flatMap(({ path, node }) => (node?.nodeId === nodeId ? path : []))
  const stats = await Promise.all([...paths, `${layout.workers}/${nodeId}`].map(path => zk.exists(path)))
  return stats.flatMap(stat => stat?.ephemeralOwner ?? [])
}
