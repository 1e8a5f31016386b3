import { eventually } from '@conclave/testing'
import { findDamage, repairCluster } from '@conclave/cluster'
import { connectCluster } from 'conclave'
import { expect, test } from 'vitest'
import { all, TaskCluster } from '../cluster/support/task-cluster.ts'
import { FLOWS } from '../releases/data/writing.mjs'
import { open } from '../releases/open-data.ts'
import { runConclave } from '../support/conclave.ts'

const NODE = { tasks: new URL('../cluster/support/queue-tasks.js', import.meta.url), slots: 2, threads: 1 }
const ROOT = '/conclave/default'

const conclave = (connect: string, ...args: string[]) => runConclave([...args, '--connect', connect])

async function replaceIn(zk, path: string, text: string, replacement: string): Promise<void> {
  const data = String((await zk.getData(path)).data)
  expect(data).toContain(text)
  await zk.setData(path, data.replace(text, replacement))
}

test('page of a778c4c with eight changed bytes - is named everywhere, the rest runs, and repair says what is lost', async () => {
  await using data = await open('a778c4c')
  const { zk, connect } = data
  const ids = JSON.parse(String((await zk.getData('/task-ids')).data))
  const path = '/conclave/queues/queues/pages/0'
  const page = Buffer.from((await zk.getData(path)).data)
  await zk.setData(path, page.fill(0xff, page.length - 12, page.length - 4))
  const logs: object[] = []
  const logger = { log: (_level, message, fields) => void logs.push({ message, ...fields }) }
  await using node = await data.join('queues', { tasks: FLOWS, threads: 1, logger })
  const { cluster } = node

  await cluster.task(ids.logged.waits).send('go', 'now')
  expect(await cluster.task(ids.logged.waits).result()).toEqual(['the release', 'now'])
  expect(await all((await cluster.submit('echo', [1])).results())).toMatchObject([{ value: 1 }])
  expect(logs).toContainEqual(
    expect.objectContaining({ path, lost: expect.stringContaining(ids.paged.waits) }),
  )
  const [status, doctor] = await Promise.all([
    conclave(connect, 'status', '--cluster', 'queues'),
    conclave(connect, 'doctor', '--json'),
  ])
  expect(status.stdout).toContain(`${path} is not what Conclave has written there`)
  expect(JSON.parse(doctor.stdout).findings.filter(({ check }) => check === 'damage')).toMatchObject([
    { where: path },
  ])

  const repair = await conclave(connect, 'repair', '--cluster', 'queues')
  expect(repair).toMatchObject({ code: 0, stderr: expect.stringContaining('Set aside 1 damaged record.') })
  expect(repair.stdout).toMatch(new RegExp(`Lost: \\d+ tasks \\(.*${ids.paged.waits}.*\\) in paged`))
  expect((await cluster.status()).damage).toBeUndefined()
  expect(await findDamage(zk, 'queues')).toEqual([])
})

test('damaged jobs and schedules - give no wrong value, are named, and are set aside', async () => {
  await using scene = await TaskCluster.start(NODE)
  const { zk } = scene.cluster
  await using cluster = await connectCluster({ connect: scene.connect })
  const finished = async (jobId: string) => {
    const job = await cluster.submit('echo', ['Ada pays 100'], { jobId })
    await all(job.results())
    return job
  }
  const [sound, changed, cut, renamed] = await Promise.all(
    ['sound', 'changed', 'cut', 'renamed'].map(finished),
  )
  await scene.nodes[0]!.close()
  const unstarted = await cluster.submit('echo', ['Ada pays 100'], { jobId: 'unstarted' })
  for (const name of ['nightly', 'redeclared', 'sound'])
    await cluster.schedule(name, '0 3 1 1 *', 'echo', 100)
  expect(await findDamage(zk, 'default')).toEqual([])

  const paths = [
    'changed/results/0000000000',
    'cut/results/0000000000',
    'renamed',
    'unstarted/inputs/0000000000',
  ]
    .map(path => `${ROOT}/jobs/${path}`)
    .concat(`${ROOT}/schedules/nightly`)
  for (const path of [paths[0]!, paths[3]!, paths[4]!, `${ROOT}/schedules/redeclared`])
    await replaceIn(zk, path, '100', '900')
  await zk.delete(paths[1]!)
  await replaceIn(zk, paths[2]!, 'echo', 'ohce')
  await scene.join(NODE)
  await expect(all(changed!.results())).rejects.toMatchObject({ code: 'CORRUPT_SEGMENT' })
  await expect(all(cut!.results())).rejects.toThrow(`${paths[1]} is missing`)
  await expect(all(renamed!.results())).rejects.toMatchObject({ code: 'CORRUPT_JOB' })
  await expect(all(unstarted.results())).rejects.toThrow(paths[3])
  await cluster.schedule('redeclared', '0 3 1 1 *', 'echo', 100)
  expect((await cluster.schedules.list()).map(({ name, input }) => [name, input])).toEqual([
    ['redeclared', 100],
    ['sound', 100],
  ])
  const named = await eventually(async () => (await cluster.status()).damage)
  expect(named.map(({ path }) => path).sort()).toEqual([paths[2], `${ROOT}/jobs/unstarted`, paths[4]])

  const dry = await conclave(scene.connect, 'repair', '--dry-run', '--json')
  expect(JSON.parse(dry.stdout).map(({ path }) => path)).toEqual(paths)
  expect(await repairCluster(zk, 'default')).toEqual(JSON.parse(dry.stdout))
  expect(await findDamage(zk, 'default')).toEqual([])
  expect((await cluster.status()).jobs.map(({ id }) => id)).toEqual(['sound'])
  expect(await all(sound!.results())).toMatchObject([{ value: 'Ada pays 100' }])
  expect((await zk.getChildren(`${ROOT}/set-aside`)).children).toHaveLength(5)
})
