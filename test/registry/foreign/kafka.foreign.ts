import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { EmbeddedServerProcess, freePort, type TestProcess } from '@conclave/testing'
import { ZooKeeper } from 'conclave'
import { expect, onTestFinished, test } from 'vitest'
import { root } from '../../docs/examples.ts'
import { LONG_SESSION } from '../../support/engines.ts'
import { java, program, soon } from './support/programs.ts'

const CHANGES = '/kafka/config/changes'

async function outputOf(running: TestProcess): Promise<string> {
  expect((await running.ended).code).toBe(0)
  return running.stdout
}

async function startBroker(
  folder: string,
  id: number,
  address: string,
  servers: string,
): Promise<TestProcess> {
  const settings = {
    'broker.id': id,
    listeners: `PLAINTEXT://${address}`,
    'log.dirs': join(folder, String(id)),
    'log.cleaner.enable': false,
    'auto.create.topics.enable': false,
    'zookeeper.connect': `${servers}/kafka`,
  }
  const file = join(folder, `${id}.properties`)
  writeFileSync(
    file,
    Object.entries(settings)
      .map(pair => pair.join('='))
      .join('\n'),
  )
  const broker = java('kafka', 'kafka.Kafka', [file])
  await soon(() => expect(broker.stderr.includes(`[KafkaServer id=${id}] started`)).toBe(true))
  return broker
}

test(
  'Kafka - keeps its records through a failover and an import, and can then change settings',
  { tags: ['java'] },
  async () => {
    const folder = mkdtempSync(join(tmpdir(), 'conclave-kafka-'))
    onTestFinished(() => rmSync(folder, { recursive: true }))
    const addresses = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`] as const
    const use = (...steps: string[]) =>
      outputOf(java('kafka', 'foreign.KafkaUser', [addresses.join(), ...steps]))
    const conclaveZk = ({ connectString }: EmbeddedServerProcess, ...args: string[]) =>
      outputOf(
        program(process.execPath, [
          join(root, 'packages/conclave/bin/conclave.js'),
          'zk',
          '--connect',
          connectString,
          ...args,
        ]),
      )

    await using source = await EmbeddedServerProcess.start({ tickTimeMs: 2_000 })
    const controller = await startBroker(folder, 0, addresses[0], source.connectString)
    const survivor = await startBroker(folder, 1, addresses[1], source.connectString)
    await use('create', 'write 0 100', 'retain 1', 'retain 2', 'retain 3')
    await source.kill()
    await source.restart()
    await controller.kill()
    await use('write 100 200')
    await using zk = await ZooKeeper.connect(source.connectString, LONG_SESSION)
    expect(JSON.parse(String((await zk.getData('/kafka/controller')).data)).brokerid).toBe(1)
    await survivor.kill()

    // Kafka itself deletes these notices after 15 minutes.
    for (const name of (await zk.getChildren(CHANGES)).children.toSorted().slice(0, -1))
      await zk.delete(`${CHANGES}/${name}`)
    await conclaveZk(source, 'export', '/kafka', '--output', join(folder, 'export'))
    await using target = await EmbeddedServerProcess.start({ tickTimeMs: 2_000 })
    await conclaveZk(target, 'import', join(folder, 'export'), '/kafka')
    await startBroker(folder, 1, addresses[1], target.connectString)
    const records = await use('write 200 300', 'retain 4', 'retain 5', 'read')
    expect(JSON.parse(records)).toEqual(Array.from({ length: 300 }, (_, n) => n))
    expect((await conclaveZk(target, 'ls', CHANGES)).match(/\d+/g)!.map(Number)).toEqual([2, 3, 4])
  },
)
