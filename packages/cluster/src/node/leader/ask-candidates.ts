import type { Candidates } from '../../base/members/candidates.ts'
import type { Failures, Probe } from '../../storage/store/store-probe.ts'
import type { StoreLocation } from '../../storage/store/store-setting.ts'
import type { ValueClient } from '../../storage/values/value-client.ts'

/** Lets the candidates behind the leader probe the store. A drained node would give the lead back at once. */
export async function askCandidates(
  { candidates, client }: { readonly candidates: Candidates; readonly client: ValueClient },
  place: StoreLocation,
  probe: Probe,
): Promise<ReadonlyMap<string, Failures>> {
  const waiting = new Set((await candidates.read()).slice(1).map(({ node }) => node?.nodeId))
  const nodes = (await client.nodes()).filter(node => !node.isDrained && waiting.has(node.place.nodeId))
  const answers = new Map<string, Failures>()
  await Promise.all(
    nodes.map(async node => {
      const reply = await client.findStore(node.place, place, probe)
      if (reply?.type === 'probed') answers.set(node.place.nodeId, reply.failures)
    }),
  )
  return answers
}
