// Commands on servers that have other znodes than those of a cluster.

import { CREATOR_ALL_ACL } from 'conclave/client'
import { expect } from 'vitest'
import { outputOf, test } from '../support/stage.ts'

test('commands - status succeeds on servers that have only an election', async ({ stage }) => {
  await stage.server()
  await (await stage.connect()).election('reports').campaign()
  expect((await stage.conclave('status').ended).code).toEqual(0)
})

test('commands - status fails there for a named cluster that is missing', async ({ stage }) => {
  await stage.server()
  const [{ LeaderElection }, { zk }] = [await stage.library(), await stage.connect()]
  await new LeaderElection(zk, '/elections/reports').campaign()
  expect((await stage.conclave('status --cluster missing').ended).code).toEqual(1)
})

test('commands - locks passes znodes that it may not read', async ({ stage }) => {
  await stage.server()
  const [{ Lock }, { zk }] = [await stage.library(), await stage.connect()]
  await new Lock(zk, '/report').acquire()
  const owner = await stage.connect({ cluster: 'other', auth: [{ scheme: 'digest', auth: 'ada:secret' }] })
  for (const name of 'abcdefg') await owner.zk.create(`/${name}`, '', { acl: CREATOR_ALL_ACL })
  expect((await outputOf(stage.conclave('locks --json'))).includes('"/report"')).toEqual(true)
})
