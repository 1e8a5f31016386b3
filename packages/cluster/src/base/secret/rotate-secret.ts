import { Backoff, formatEndpoint, KeyRing, sleep, type Endpoint, type Network } from '@conclave/core'
import { SharedValue } from '@conclave/recipes'
import { ClusterNodes } from '../members/cluster-nodes.ts'
import { probe } from '../link/probe.ts'
import { KEY_BYTES, sealSecret } from '../znodes/secret-seal.ts'
import { untilAnswered } from '../znodes/until-answered.ts'
import type { ClusterNetworkOptions } from './cluster-network.ts'
import { decodeKeys } from './secret.ts'

/**
 * How long to wait for a node to accept the new key. That normally takes milliseconds, but the node may be unreachable
 * from here.
 */
const MAX_WAIT_MS = 10_000

const PROBE_BACKOFF = { baseMs: 20, maxMs: 500 }

/**
 * Replaces the secret. Both keys are valid until all nodes accept the new one. Then the nodes end the links that use the old key,
 * and connect again. If `signal` aborts the wait, both keys stay valid.
 */
export async function rotateSecret(source: ClusterNetworkOptions, signal?: AbortSignal): Promise<void> {
  const { zk, layout, platform } = source
  const secret = new SharedValue(zk, layout.secret)
  const newKey = platform.random.bytes(KEY_BYTES)
  const keysOf = (data: Buffer | null): readonly Uint8Array[] =>
    data === null ? [] : decodeKeys(layout.secret, data)
  let oldKey: Uint8Array | undefined
  await untilAnswered(zk, () => sealSecret(source, newKey), signal)
  await secret.update(
    data => {
      oldKey = keysOf(data)[0]
      return Buffer.concat([newKey, oldKey ?? Buffer.alloc(0)])
    },
    { signal },
  )
  await untilAccepted(source, newKey, signal)
  // Another rotation may have added a key meanwhile.
  const isValid = (key: Uint8Array): boolean => oldKey === undefined || Buffer.compare(key, oldKey) !== 0
  await secret.update(data => Buffer.concat(keysOf(data).filter(isValid)), { signal })
}

async function untilAccepted(
  source: ClusterNetworkOptions,
  key: Uint8Array,
  signal: AbortSignal | undefined,
): Promise<void> {
  const network = source.platform.keyedNetwork(new KeyRing([key]))
  const nodes = new ClusterNodes(source, () => {})
  try {
    await nodes.start()
    await Promise.all(
      nodes.current.map(({ endpoint }) => untilNodeAccepts(source, network, endpoint, signal)),
    )
  } finally {
    await nodes.close()
  }
}

async function untilNodeAccepts(
  { platform, logger }: ClusterNetworkOptions,
  network: Network,
  endpoint: Endpoint,
  signal: AbortSignal | undefined,
): Promise<void> {
  const { clock, random } = platform
  const backoff = new Backoff(random, PROBE_BACKOFF)
  const endMs = clock.nowMs() + MAX_WAIT_MS
  while (clock.nowMs() < endMs) {
    const { type } = await probe({ network, clock }, endpoint)
    // A port that refuses connections belongs to a dead node.
    if (type === 'node' || type === 'refused') return
    await sleep(clock, backoff.nextDelayMs(), signal)
  }
  logger.log('warn', 'a node has not confirmed the new secret', { address: formatEndpoint(endpoint) })
}
