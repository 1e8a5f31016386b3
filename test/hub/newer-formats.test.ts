import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { temporaryFolder } from '@conclave/testing'
import { ZooKeeper } from 'conclave'
import { describe, expect, test } from 'vitest'
import { ThreeHubs } from '../../bench/support/three-hubs.ts'
import { conclave } from './support/command.ts'
import { startNewerPeer } from './support/newer-peer.ts'

const LOCK = 'conclave-server.lock.newer'
const refusalOf = (place: string): string =>
  `${place} has format version 2, and this Conclave knows only up to 1; upgrade Conclave`

function writeNewer(file: string): void {
  mkdirSync(dirname(file), { recursive: true, mode: 0o700 })
  writeFileSync(file, '{"format":2}')
}

function filesOf(folder: string) {
  const paths = readdirSync(folder, { recursive: true }).map(name => join(folder, String(name)))
  return paths.filter(path => statSync(path).isFile()).map(path => [path, readFileSync(path, 'utf8')])
}

async function expectRefusal(hubs: ThreeHubs, place: string): Promise<void> {
  const before = filesOf(hubs.pathOf(''))
  const hub = hubs.start(0)
  expect((await hub.ended).code).toBe(1)
  expect(hub.stderr).toContain(refusalOf(place))
  expect(filesOf(hubs.pathOf(''))).toEqual(before)
}

test('newer lock - stops embedded:, a hub and the commands, and stays', async () => {
  await using folder = temporaryFolder()
  const file = join(folder.path, LOCK)
  writeNewer(file)
  const refusal = refusalOf(`the lock file ${file}`)
  await expect(ZooKeeper.connect(`embedded:${folder.path}`)).rejects.toMatchObject({
    code: 'NEWER_FORMAT',
    message: refusal,
  })
  for (const command of [
    ['hub', '--port', '0', '--data'],
    ['server', 'start', '--port', '0', '--data-dir'],
    ['server', 'stop', '--data-dir'],
  ])
    expect(await conclave([...command, folder.path])).toMatchObject({
      code: 1,
      stderr: expect.stringContaining(refusal),
    })
  expect(filesOf(folder.path)).toEqual([[file, '{"format":2}']])
})

describe('one of three hubs', { tags: ['apache-zookeeper'] }, () => {
  test('newer lock - stops the start', async () => {
    await using hubs = new ThreeHubs()
    const file = hubs.serverFile(0, `../${LOCK}`)
    writeNewer(file)
    await expectRefusal(hubs, `the lock file ${file}`)
  })

  test('newer folder - stops the start and hub recover', async () => {
    await using hubs = new ThreeHubs()
    writeNewer(hubs.serverFile(0, 'format.json'))
    const place = `the hub's folder ${hubs.serverFile(0, '')}`
    await expectRefusal(hubs, place)
    expect((await conclave(['hub', 'recover', '--data', hubs.pathOf(0)])).stderr).toContain(refusalOf(place))
  })

  test('newer object in the store - stops the start, without a wait for the peers', async () => {
    await using hubs = new ThreeHubs()
    writeNewer(hubs.pathOf('store/hubs/default'))
    await expectRefusal(hubs, "the store's object hubs/default")
  })

  test('newer peer - stops the start', async () => {
    await using hubs = new ThreeHubs()
    await startNewerPeer(hubs.hosts[1]!, hubs.env['CONCLAVE_HUB_SECRET']!)
    await expectRefusal(hubs, `the answer of the hub ${hubs.hosts[1]}:17000`)
  })
})
