import { readFileSync } from 'node:fs'
import { UsageError } from '@conclave/core'
import { expect, test } from 'vitest'
import { installedZooKeeper } from '../../src/ensemble/installed-zookeeper.ts'
import { productionFiles } from '../../src/ensemble/production-files.ts'
import { productionServers } from '../../src/ensemble/production-servers.ts'

const servers = productionServers('zk1, zk2.example.com,10.0.0.3')

/** The settings of a `zoo.cfg` without its comments. */
function settingsOf(text: string): readonly string[] {
  return text.split('\n').filter(line => line !== '' && !line.startsWith('#'))
}

test('production - all servers have the same settings, and their own id', () => {
  const [first, second] = servers.map(server => productionFiles(server, servers))
  expect(second!['zoo.cfg']).toBe(first!['zoo.cfg'])
  expect([first!.myid, second!.myid]).toEqual(['1\n', '2\n'])
  expect(settingsOf(first!['zoo.cfg'])).toEqual([
    'dataDir=/var/lib/zookeeper',
    'tickTime=2000',
    'initLimit=10',
    'syncLimit=5',
    'connectToLearnerMasterLimit=2',
    'leader.closeSocketAsync=true',
    'learner.closeSocketAsync=true',
    'tcpKeepAlive=true',
    'leader.maxTimeToWaitForEpoch=2000',
    'db.autocreate=false',
    'extendedTypesEnabled=true',
    'autopurge.snapRetainCount=3',
    'autopurge.purgeInterval=1',
    'maxResponseCacheSize=32',
    '4lw.commands.whitelist=conf,cons,isro,mntr,ruok,srvr,stat',
    'admin.enableServer=false',
    'admin.serverAddress=127.0.0.1',
    'maxClientCnxns=200',
    'quorumListenOnAllIPs=true',
    'reconfigEnabled=false',
    'server.1=zk1:2888:3888;2181',
    'server.2=zk2.example.com:2888:3888;2181',
    'server.3=10.0.0.3:2888:3888;2181',
  ])
})

test('production - with reconfig, the server can write its own configuration', () => {
  const files = productionFiles(servers[0]!, servers, { canReconfigure: true })
  expect(settingsOf(files['zoo.cfg'])).toContain('reconfigEnabled=true')
  expect(files['install.sh']).toContain('install -d -o zookeeper -m 755 /etc/zookeeper\n')
})

test('production - systemd never stops restarting the server', () => {
  const [unitSection] = productionFiles(servers[0]!, servers)['zookeeper.service'].split('[Service]')
  expect(settingsOf(unitSection!)).toContain('StartLimitIntervalSec=0')
})

test.each([
  ['zk1,zk2', /at least 3 hosts/],
  ['zk1,zk2,zk1', /names zk1 twice/],
  ['zk1:2181,zk2:2181,zk3:2181', /'zk1:2181' is not the name of a host/],
  ['zk1,..,zk3', /'\.\.' is not the name of a host/],
  ['zk1,$(reboot),zk3', /is not the name of a host/],
])('production - the hosts %s are refused', (hosts, message) => {
  expect(() => productionServers(hosts)).toThrow(UsageError)
  expect(() => productionServers(hosts)).toThrow(message)
})

test('installation - without Java, the error names the packages', () => {
  expect(() => installedZooKeeper({ PATH: '/nonexistent', XDG_DATA_HOME: '/nonexistent' })).toThrow(
    /run 'sudo apt-get install default-jre-headless maven && conclave ensemble install'/,
  )
})

test('production - the chart has a copy of the script that runs a server', () => {
  const copy = new URL('../../../../deploy/helm/conclave/scripts/run-server.sh', import.meta.url)
  expect(readFileSync(copy, 'utf8')).toBe(productionFiles(servers[0]!, servers)['run-server.sh'])
})
