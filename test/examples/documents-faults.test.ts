// Six replicas of `examples/documents` on three hosts, with 50 documents and 100 clients that type during each event.

import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { ExampleSite, isBalanced, pidOf } from '../../bench/support/example-site.ts'
import { addressOf } from '../../bench/support/hosts.ts'
import { root } from '../docs/examples.ts'
import { installDocuments, NEEDS } from './support/documents.ts'

const OPTIONS = { tags: [...NEEDS, 'root'], timeout: 900_000 }
const PATIENCE = { timeoutMs: 180_000, everyMs: 1_000 }

type Commands = {
  owners(): string[]
  startTyping(): null
  stopTyping(): null
  strays(absentHost?: number): string[]
}

async function startSite(site: ExampleSite<Commands>) {
  const example = await installDocuments()
  const script = join(example.folder, 'typists.mjs')
  cpSync(join(root, 'test/examples/support/typists.mjs'), script)
  const urls = [0, 1, 2].map(host => `ws://${addressOf(host)}:8080/edit`)
  await site.run(example, {
    hosts: 3,
    flags: ['-n', '2', '--listen', '0.0.0.0:8080'],
    driver: [script, ...urls],
  })
  const untilOwners = (holds: (owners: string[]) => boolean) =>
    eventually(async () => {
      const owners = await site.ask('owners')
      expect(holds(owners), [...new Set(owners)].join()).toBe(true)
      return owners
    }, PATIENCE)
  const untilBalanced = (replicas: number) => untilOwners(owners => isBalanced(owners, replicas))
  const typeDuring = async (what: string, event: () => Promise<unknown>, absentHost?: number) => {
    await site.ask('startTyping')
    await event()
    await site.ask('stopTyping')
    await eventually(
      async () => expect(await site.ask('strays', absentHost ?? -1), what).toEqual([]),
      PATIENCE,
    )
  }
  await typeDuring('the start', () => untilBalanced(6))
  return { untilOwners, untilBalanced, typeDuring }
}

test('documents - all clients converge through restarts and scaling', OPTIONS, async () => {
  await using site = new ExampleSite<Commands>()
  const { untilBalanced, typeDuring } = await startSite(site)
  const run = async (...words: string[]) => {
    const command = site.conclave(...words)
    expect((await command.ended).code, command.stderr).toBe(0)
  }
  for (const round of [1, 2]) await typeDuring(`restart ${round}`, () => run('restart', '--trial', '0'))
  for (const replicas of [9, 3])
    await typeDuring(`scale ${replicas}`, () =>
      run('scale', String(replicas)).then(() => untilBalanced(replicas)),
    )
})

test('documents - all clients converge after a kill, a freeze and a cut', OPTIONS, async () => {
  await using site = new ExampleSite<Commands>()
  const { untilOwners, untilBalanced, typeDuring } = await startSite(site)
  const signalOwner = async (signal: NodeJS.Signals) => {
    const victim = (await untilBalanced(6))[0]!
    process.kill(pidOf(victim), signal)
    await untilOwners(owners => !owners.includes(victim))
    return victim
  }
  await typeDuring('kill -9', () => signalOwner('SIGKILL'))
  await typeDuring('a freeze and its end', async () =>
    process.kill(pidOf(await signalOwner('SIGSTOP')), 'SIGCONT'),
  )
  await typeDuring('a lasting freeze', () => signalOwner('SIGSTOP'))
  const cut = async () => {
    await untilBalanced(6)
    site.hosts.disconnect(0)
    await untilOwners(owners => !owners.some(owner => owner.startsWith('host-0:')))
  }
  await typeDuring('a cut', cut, 0)
  await typeDuring('the end of the cut', async () => {
    site.hosts.connect(0)
    await untilOwners(owners => owners.some(owner => owner.startsWith('host-0:')))
  })
})
