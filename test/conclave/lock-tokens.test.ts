import { cpSync } from 'node:fs'
import { LeaderElection, Lock, ZooKeeper } from 'conclave'
import { expect, test } from 'vitest'
import { TaskCluster } from '../cluster/support/task-cluster.ts'
import { runConclave } from '../support/conclave.ts'

async function conclave({ connect }: TaskCluster, ...args: string[]): Promise<string> {
  const command = await runConclave([...args, '--connect', connect])
  expect(command, command.stderr).toMatchObject({ code: 0 })
  return command.stdout + command.stderr
}

/** Returns the tokens of several leases in turn. The application has a chroot, which the commands do not use. */
async function tokensOn({ connect }: TaskCluster, rounds = 1): Promise<bigint[]> {
  await using zk = await ZooKeeper.connect(`${connect}/app`)
  const tokens: bigint[] = []
  for (let round = 0; round < rounds; round++) {
    await using lock = await new Lock(zk, '/lock').acquire()
    await using office = await new LeaderElection(zk, '/election').campaign()
    tokens.push(lock.fencingToken, office.fencingToken)
  }
  return tokens
}

function expectRising(tokens: readonly bigint[]): void {
  expect(tokens.filter((token, at) => at > 0 && token <= tokens[at - 1]!)).toEqual([])
}

const WAYS: Record<string, (from: TaskCluster) => Promise<(to: TaskCluster) => Promise<unknown>>> = {
  async 'conclave restore'(from) {
    await from.cluster.queue('q').pause()
    await from.cluster.backup(from.path('backup'))
    return to => conclave(to, 'restore', from.path('backup'), '--force')
  },
  async 'zk import'(from) {
    await conclave(from, 'zk', 'export', '/app', '--output', from.path('export'))
    return to => conclave(to, 'zk', 'import', from.path('export'), '/app', '--existing', 'keep')
  },
}

test.for(Object.keys(WAYS))(
  'tokens of locks and elections - rise across %s to new servers, and only there',
  async way => {
    await using first = await TaskCluster.start()
    const tokens = await tokensOn(first)
    const restore = await WAYS[way]!(first)
    expect(await restore(first)).not.toContain('Raised')
    // These tokens are in no backup.
    tokens.push(...(await tokensOn(first, 30)))
    expect(tokens.at(-1)).toBeLessThan(1_000n)
    for (let move = 0; move < 2; move++) {
      await using next = await TaskCluster.start()
      expect(await restore(next)).toContain('Raised the fencing tokens of locks and elections')
      tokens.push(...(await tokensOn(next, 2)))
    }
    expectRising(tokens)
  },
)

test('zk raise-tokens - lifts the tokens of a server that starts from an old copy of its folder', async () => {
  await using scene = await TaskCluster.start()
  await scene.wipeServer('data', () => cpSync(scene.path('data'), scene.path('copy'), { recursive: true }))
  const tokens = await tokensOn(scene, 10)
  await scene.wipeServer('copy')
  expect(await conclave(scene, 'zk', 'raise-tokens')).toMatch(/^The next fencing tokens are above \d+\.\n$/)
  tokens.push(...(await tokensOn(scene)), 8n * 10n ** 18n)
  await conclave(scene, 'zk', 'raise-tokens', String(tokens.at(-1)))
  expectRising([...tokens, ...(await tokensOn(scene))])
})
