import { X509Certificate } from 'node:crypto'
import { appendFileSync, copyFileSync, readFileSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { eventually, type TestProcess } from '@conclave/testing'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { MAKE_COMPANY_AUTHORITY } from './support/company-authority.ts'
import { blockOf } from './support/guide.ts'
import { Machines, SERVERS, type Machine } from './support/machines.ts'

/** Only for runs that hang. */
const PATIENCE = { timeoutMs: 240_000, everyMs: 300 }
const NODE = `'${process.execPath}'`

const ON_DEBIAN = 'export CONCLAVE_ZOOKEEPER_HOME=/usr/share/java\n'

const guide = (heading: string, language?: string): string =>
  blockOf('without-a-hub/ensemble.md', heading, language)
const support = (name: string): string => fileURLToPath(new URL(`support/${name}`, import.meta.url))

let machines: Machines
beforeEach(async () => {
  machines = new Machines()
  await machines.start()
})
afterEach(async ({ task }) => {
  await using _ = machines
  if (task.result?.state !== 'fail') return
  for (const host of SERVERS)
    process.stderr.write(`Log of ${host}:\n${(await machines.try(host, 'journalctl')).stdout}`)
})

const onDesk = (command: string): Promise<string> => machines.run('desk', command)

/** Runs a command in the shell in which the reader has followed the section "Connect". */
function connected(command: string): string {
  return `${guide('Connect').split('\n')[0]}\n${command}`
}

/** The servers are the application's machines, too. */
async function copyClientFolder(folder: string, to: readonly Machine[]): Promise<void> {
  for (const host of to) await onDesk(`scp -r ${folder}/client root@${host}:`)
}

async function startWorker(host: Machine): Promise<TestProcess> {
  writeFileSync(machines.fileOn(host, 'worker.mjs'), guide('Connect', 'ts'))
  const worker = machines.spawn(host, `exec ${NODE} worker.mjs`)
  await worker.line(line => line === 'working' || undefined)
  return worker
}

/** A busy machine can stop a process for longer than the default session timeout. */
function lengthenSessions(folder: string): void {
  const path = machines.fileOn('desk', `${folder}/client/client.json`)
  writeFileSync(path, JSON.stringify({ ...JSON.parse(readFileSync(path, 'utf8')), sessionTimeoutMs: 40_000 }))
}

/** Waits until two servers follow the third, and returns its name. */
function leaderOfServers(folder = 'ensemble'): Promise<Machine> {
  const roleOf = async (host: string): Promise<string> => {
    const command = guide('Read server metrics over TLS')
      .replace('zk1', host)
      .replaceAll('ensemble/', `${folder}/`)
    return /^zk_server_state\t(\w+)/m.exec((await machines.try('desk', command)).stdout)?.[1] ?? 'none'
  }
  return eventually(async () => {
    const roles = await Promise.all(SERVERS.map(roleOf))
    return roles.toSorted().join() === 'follower,follower,leader' && SERVERS[roles.indexOf('leader')]!
  }, PATIENCE)
}

/** All sockets that listen on a machine, on any address. */
async function listeningOn(host: Machine): Promise<readonly string[]> {
  const lines = (await machines.run(host, 'ss -Hltun')).trim().split('\n')
  return lines.map(line => `${host}:${line.split(/\s+/)[4]!.split(':').at(-1)}`)
}

async function knock(addresses: readonly string[], ...files: readonly string[]): Promise<readonly string[]> {
  return JSON.parse(await onDesk(`${NODE} '${support('knock.mjs')}' ${addresses.join()} ${files.join(' ')}`))
}

async function serialShownOn(address: string, file: string): Promise<string> {
  const output = await onDesk(`openssl s_client -connect ${address} -cert ${file} </dev/null || :`)
  return new X509Certificate(output).serialNumber
}

function serialIn(file: string): string {
  return new X509Certificate(readFileSync(machines.fileOn('desk', file))).serialNumber
}

describe(
  'secure ensemble',
  { tags: ['current-zookeeper', 'debian-zookeeper', 'root'], timeout: 900_000 },
  () => {
    test("the guide's commands give a cluster that works through a crash, a renewal and an upgrade, and is closed to strangers", async () => {
      const installation = await onDesk(guide('Set up an ensemble'))
      expect(installation).toBe(
        guide('Set up an ensemble', 'text').replaceAll('/home/me', machines.fileOn('desk')),
      )
      // Only zk3 gets the pinned release at first.
      const lines = installation.split('\n')
      expect(
        (await onDesk(ON_DEBIAN + lines.slice(0, 2).join('\n'))).match(/ZooKeeper 3.8.0 runs/g),
      ).toHaveLength(2)
      expect(await onDesk(lines[2]!)).toContain('ZooKeeper 3.9.6 runs')
      await leaderOfServers()
      lengthenSessions('ensemble')
      expect(await onDesk(guide('Connect'))).toContain('zookeeper')
      await copyClientFolder('ensemble', SERVERS)
      const workers = await Promise.all(SERVERS.map(startWorker))
      expect(await onDesk(connected(guide('Run a task')))).toContain('Welcome, Ada')

      copyFileSync(support('producer.mjs'), machines.fileOn('desk', 'producer.mjs'))
      const producer = machines.spawn('desk', connected(`exec ${NODE} producer.mjs`))
      const tasksGoOn = async (): Promise<void> => {
        // The first result may be from before.
        for (let i = 0; i < 2; i++) await producer.line(line => line)
      }
      await tasksGoOn()

      // Strangers
      const leader = await leaderOfServers()
      const ports = (await Promise.all(SERVERS.map(listeningOn))).flat()
      const ofServers = [...SERVERS.flatMap(host => [`${host}:2281`, `${host}:3888`]), `${leader}:2888`]
      // One port for each node. So there is neither a plain port nor an admin port.
      expect(ports).toEqual(expect.arrayContaining(ofServers))
      expect(ports).toHaveLength(ofServers.length + workers.length)
      await onDesk('conclave ensemble init --hosts zk1,zk2,zk3 --out other --secure')
      expect(await knock(ports, 'other/client/client.pem', 'other/zk1/quorum.pem')).toEqual([])
      const [client, server] = ['ensemble/client/client.pem', 'ensemble/zk1/quorum.pem']
      expect((await knock(ports, client, server, 'ensemble/zk1/server.pem')).toSorted()).toEqual(
        ofServers
          .flatMap(port =>
            (port.endsWith(':2281') ? [client, 'ensemble/zk1/server.pem'] : [server]).map(
              file => `${port} ${file}`,
            ),
          )
          .toSorted(),
      )
      const readable = await machines.run('zk1', 'find /etc/zookeeper zk1 -name "*.pem" -perm -o=r')
      expect(readable).toBe('')

      // A crash
      await machines.run(leader, 'systemctl kill zookeeper')
      await tasksGoOn()
      await machines.run(leader, 'systemctl restart zookeeper')
      await leaderOfServers()

      // A renewal, and an upgrade in the same round of restarts
      const doctor = async () => (await machines.try('desk', connected('conclave doctor'))).stdout
      expect((await doctor()).match(/3.8.0 can lose acknowledged writes/g)).toHaveLength(2)
      const oldSerial = serialIn('ensemble/zk1/server.pem')
      const restarts = await onDesk(guide('Renew the certificates'))
      expect(serialIn('ensemble/zk1/server.pem')).not.toBe(oldSerial)
      await copyClientFolder('ensemble', SERVERS)
      expect(await onDesk(guide('Upgrade ZooKeeper'))).toBe(restarts)
      expect((await onDesk(restarts)).match(/3.9.6 runs as (leader|follower)/g)).toHaveLength(SERVERS.length)
      for (const host of SERVERS) {
        expect(await serialShownOn(`${host}:2281`, client)).toBe(serialIn(`ensemble/${host}/server.pem`))
        expect(await serialShownOn(`${host}:3888`, server)).toBe(serialIn(`ensemble/${host}/quorum.pem`))
      }
      await tasksGoOn()
      expect([producer, ...workers].map(each => each.isRunning)).toEqual([true, true, true, true])

      expect(await doctor()).not.toContain('can lose')

      // A backup. Nobody serves the queue 'later' yet.
      const id = (
        await onDesk(connected(`conclave queues add later welcome --input '"Bob"' --cluster shop`))
      ).trim()
      await onDesk(connected(guide('Back up and restore')))
      writeFileSync(machines.fileOn('desk', 'tasks.mjs'), 'export const welcome = name => `Restored ${name}`')
      machines.spawn('desk', connected('exec conclave join --cluster drill --tasks tasks.mjs --slots 1'))
      expect(await onDesk(connected(`conclave queues result ${id} --cluster drill`))).toContain(
        'Restored Bob',
      )

      const [{ auth }] = JSON.parse(readFileSync(machines.fileOn('zk1', 'client/client.json'), 'utf8')).auth
      const visible = await machines.run(
        'zk1',
        '{ cat /var/log/zookeeper.log; ps -eo args; } | grep -aF conclave: || :',
      )
      expect([visible, installation, restarts, ...workers.map(({ stderr }) => stderr)].join()).not.toContain(
        auth,
      )
    })

    test('with --reconfig and ZooKeeper 3.8, a host whose name leads to a loopback address is refused', async () => {
      const installation = await onDesk(
        'conclave ensemble init --hosts zk1,zk2,zk3 --out ensemble --reconfig',
      )
      expect(await machines.try('desk', ON_DEBIAN + installation)).toMatchObject({
        code: 1,
        stderr: expect.stringContaining('give zk1 its real address in /etc/hosts'),
      })
    })

    test('a plain ensemble gets a TLS port, and then becomes secure with its tasks and the authority of a company', async () => {
      await onDesk(MAKE_COMPANY_AUTHORITY)
      const plainInstallation = await onDesk('conclave ensemble init --hosts zk1,zk2,zk3 --out ensemble')
      const secureInstallation = await onDesk(guide('Use your own certificate authority'))
      const settings = blockOf('security.md', 'TLS for ZooKeeper', 'properties')
      appendFileSync(machines.fileOn('desk', 'ensemble/zk1/zoo.cfg'), settings)
      appendFileSync(
        machines.fileOn('desk', 'ensemble/zk2/zoo.cfg'),
        settings.replace(/^serverCnxnFactory.*\n/m, ''),
      )
      expect(await machines.try('desk', plainInstallation.split('\n')[0]!)).toMatchObject({
        code: 1,
        stderr: expect.stringContaining('zoo.cfg names /etc/zookeeper/server.pem, which does not exist'),
      })
      await onDesk(
        'for host in zk1 zk2; do cp secure/$host/server.pem secure/$host/ca.pem ensemble/$host; done',
      )
      await onDesk(plainInstallation)
      const servers = '--cluster shop --connect zk1:2181,zk2:2181,zk3:2181'
      for (const host of ['zk1', 'zk2']) {
        await eventually(
          async () => (await machines.try('desk', `conclave zk -c ${host}:2181 ls /`)).code === 0,
          PATIENCE,
        )
      }
      // This also shows that the attempts of the other test can succeed.
      expect(
        await knock(['zk1:2181', 'zk2:2181', 'zk1:2281', 'zk2:2281'], 'secure/client/client.pem'),
      ).toEqual([
        ...['zk1', 'zk2'].flatMap(host => [`${host}:2181 four-letter word`, `${host}:2181 session`]),
        ...['zk1', 'zk2'].map(host => `${host}:2281 secure/client/client.pem`),
      ])
      const node = machines.spawn('desk', `exec conclave join ${servers} 2>&1`)
      await node.line(line => line.includes('is the leader') || undefined)
      const add = `conclave queues add mail welcome --input '"Ada"' ${servers}`
      const id = (await onDesk(add)).trim()

      await onDesk(secureInstallation)
      await leaderOfServers('secure')
      lengthenSessions('secure')
      await onDesk(guide('Secure an existing ensemble'))
      await copyClientFolder('secure', ['zk1'])
      await startWorker('zk1')
      const result = `conclave queues result ${id} --cluster shop --client-config`
      expect(await onDesk(`${result} secure/client/client.json`)).toContain('Welcome, Ada')

      // Another certificate of the company passes TLS, but not the access lists.
      await onDesk(guide('Use your own certificate authority').replace('--out secure', '--out other'))
      expect(await machines.try('desk', `${result} other/client/client.json`)).toMatchObject({
        code: 2,
        stderr: expect.stringContaining('belongs to other identities'),
      })
    })
  },
)
