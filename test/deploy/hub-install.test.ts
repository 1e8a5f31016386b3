// `hub init --systemd` and `hub join --systemd` on three machines with real systemd, nftables and Java.
// @module-tag root
// @module-tag debian-server
// @module-tag current-zookeeper
// @module-tag maven-repository

import { cpSync } from 'node:fs'
import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { builtRelease, PREVIOUS_RELEASE } from '../../scripts/releases.mjs'
import { blockOf, shell } from './support/guides.ts'
import { NPM } from './support/machine.ts'
import { MACHINES, Site } from './support/site.ts'

const INIT = blockOf('high-availability', 'host-3 --systemd').trim()
const JOIN = blockOf('high-availability', 'hub join').trim()
const INSTALL = 'npm install -g ~/conclave-*.tgz'
const INVOCATION = 'systemctl show --value --property InvocationID conclave-hub'
const SLOWLY = { everyMs: 2_000, timeoutMs: 240_000 }
const OPTIONS = { timeout: 1_500_000 }
const UNBLOCK = 'nft delete table inet test'
const block = (ports: string, verdict = 'drop') =>
  `nft 'table inet test { chain input { type filter hook input priority 0; iif != lo tcp dport { ${ports} } ${verdict}; }; }'`
const valueOf = (name: string, output: string) => new RegExp(`^${name}='?([^'\n]*)`, 'm').exec(output)![1]!

async function withSite(story: (site: Site) => Promise<void>): Promise<void> {
  await using site = new Site()
  await site.boot()
  await story(site).catch(async error => {
    process.stderr.write(await site.logs())
    throw error
  })
}

/** Expects one sentence, and no change to the machine. */
async function expectRefusal(machine, script: string, reason: string | RegExp): Promise<void> {
  const state = `(${INVOCATION}; id conclave; cat /etc/conclave-hub.env; ls /opt /var/lib /etc/systemd/system) 2>&1 | cat`
  const stateNow = () => machine.run(`set +e; ${state}`)
  const before = await stateNow()
  const { code, stdout, stderr } = await machine.try(script)
  expect(stderr).toMatch(reason)
  expect([code, stdout, stderr.trim().split('\n').length]).toEqual([2, '', 1])
  expect(await stateNow()).toBe(before)
}

function untilRedundant(machine, url: string) {
  return eventually(
    async () =>
      expect(await machine.run(`conclave status --json --connect '${url}'`)).toContain(
        '"survivesLoss": true',
      ),
    SLOWLY,
  )
}

test(
  'hub install - each mistake gets its own message, a repetition is safe, and lost disks need a restore',
  OPTIONS,
  () =>
    withSite(async site => {
      const { machines } = site
      const [one, two, three] = machines
      // The first machine gets its jars from Maven. The others have the second tarball, and a strict umask.
      await Promise.all([
        one.run(INSTALL.replace('*', '[0-9]*')),
        two.run(`umask 027; ${INSTALL}`),
        three.run(
          `umask 027; ${INSTALL}; conclave ensemble install --out /opt/conclave; chmod -R o= /opt/conclave`,
        ),
      ])
      await expectRefusal(
        one,
        INIT,
        "needs Maven, which this machine lacks: run 'apt-get install maven', or install the tarball conclave-zookeeper",
      )
      await site.addMaven(0)
      await expectRefusal(one, `${INIT} --memory 1535MiB`, 'needs 1536 MiB')
      await expectRefusal(one, INIT.replace('host-3', 'hots-3'), 'hots-3 does not resolve')
      await one.run('systemd-run --unit squatter --socket-property ListenStream=7012 true')
      await expectRefusal(one, INIT, 'port 7012, which another program uses')
      await one.run('systemctl stop squatter.socket')
      await two.run(block('7011'))
      await expectRefusal(one, INIT, 'a firewall blocks port 7011 of host-2')
      await two.run(UNBLOCK)

      const made = await one.try(`umask 077; ${INIT}`)
      expect(made).toMatchObject({
        code: 0,
        stderr: expect.stringContaining('waits for host-2:7000 and host-3:7000'),
      })
      const [token, url] = ['CONCLAVE_JOIN_TOKEN', 'CONCLAVE_OPERATOR'].map(name =>
        valueOf(name, made.stdout),
      )
      const foreignToken = (peers: string) =>
        two.run(
          `set -a; CONCLAVE_HUB_PEERS=${peers}; eval "$(conclave hub init --store /unused)"; conclave hub token`,
        )
      const files = {
        '/root/token': made.stdout,
        '/root/typo': token.slice(0, 50) + token.slice(51),
        '/root/foreign': await foreignToken('host-1,host-2,host-3'),
        '/root/elsewhere': await foreignToken('host-1,backup-server,host-3'),
      }
      for (const machine of machines) machine.write(files)
      await expectRefusal(two, `${JOIN} </dev/null`, 'needs the join token')
      await expectRefusal(two, `${JOIN} <~/typo`, 'mistyped or incomplete')
      await expectRefusal(two, `${JOIN} <~/foreign`, 'the token belongs to another cluster')
      await expectRefusal(two, `${JOIN} <~/elsewhere`, 'this machine matches none of the peers')
      await expectRefusal(two, `${JOIN} --self host-1 <~/token`, 'another machine already runs the hub')
      await expectRefusal(two, INIT, 'host-1 already runs a hub')
      await two.run(block('7010-7013'))
      await expectRefusal(two, `${JOIN} <~/token`, 'cannot reach this machine on port 7010')
      expect(await two.run(`${UNBLOCK}; ${JOIN} <~/token 2>&1`)).toContain('waits for host-3:7000')
      three.write({ '/etc/cloud/cloud.cfg': 'manage_etc_hosts: true\n' })
      expect(await three.run(`${JOIN} <~/token 2>&1`)).toMatch(
        /cloud-init .* delete host-1, host-2, host-3[^]*conclave-hub is ready/,
      )
      await untilRedundant(one, url)
      await one.run(`conclave zk -c '${url}' create /kept tea; conclave backup ~/saved.backup -c '${url}'`)

      const invocations = () => Promise.all(machines.map(machine => machine.run(INVOCATION)))
      const before = await invocations()
      expect(await one.run(INIT)).toContain(token)
      await two.run(`${JOIN} <~/token; ${JOIN}`)
      expect(await three.run('conclave hub token')).toBe(`${token}\n`)
      expect(await invocations()).toEqual(before)
      await expectRefusal(two, `${JOIN} <~/foreign`, 'another cluster than the data')
      await expectRefusal(two, `${JOIN} --wait-for-token </dev/null`, 'needs the join token')
      await expectRefusal(one, INIT.replace('host-3', 'backup-server'), 'to change the peers')
      await expectRefusal(one, `${JOIN} --restore ~/saved.backup`, '--restore needs an empty hub')
      const secret = /SECRET="(.*)"/.exec(await two.run('cat /etc/conclave-hub.env'))![1]
      const visible = await two.run('journalctl; systemctl cat conclave-hub; ps axww')
      for (const hidden of [token.slice(20, 60), secret]) expect(visible).not.toContain(hidden)

      await two.run('cp /etc/hosts ~; grep -v host-3 ~/hosts >/etc/hosts')
      expect(await two.run(`${JOIN} 2>&1`)).toMatch(/host-3 does not resolve[^]*keeps running/)
      await two.run(INSTALL)
      await expectRefusal(two, JOIN, 'because the peer host-3 does not resolve')
      await two.run('cat ~/hosts >/etc/hosts')

      await three.run('systemctl stop conclave-hub')
      await expectRefusal(two, JOIN, 'would interrupt the cluster, because the hub host-3')
      await three.run(JOIN)
      await two.run(JOIN)
      expect((await invocations())[1]).not.toBe(before[1])

      // The machines keep /etc, so `init` finds its credentials, and must not found a second cluster with them.
      const wipe = (paths: string) =>
        Promise.all(machines.map(machine => machine.run(`systemctl stop conclave-hub; rm -r ${paths}`)))
      await wipe('/var/lib/conclave')
      for (const machine of [two, three]) await machine.run(JOIN)
      expect(await one.run(`${INIT} 2>&1`)).toContain('to restore a backup, pass --restore')

      await wipe('/var/lib/conclave /etc/conclave-hub.env')
      await expectRefusal(one, `${JOIN} --restore ~/saved.backup <~/foreign`, 'the backup of another cluster')
      const renewed = await one.run(`${INIT} --restore ~/saved.backup`)
      for (const machine of [two, three]) {
        machine.write({ '/root/token': renewed })
        await machine.run(`${JOIN} <~/token`)
      }
      await untilRedundant(one, url)
      expect(await three.run(`conclave zk -c '${url}' get /kept`)).toContain('tea')
      expect(await one.run('ls /var/lib/conclave/data')).not.toMatch(/restore|found/)
    }),
)

const PROGRAM = `import { randomBytes } from 'node:crypto'
import { connectCluster } from '/usr/local/lib/node_modules/conclave/lib/entries/index.js'
const [action, name, count, bytes] = process.argv.slice(2)
const cluster = await connectCluster()
const queue = cluster.queue(name)
const ids = Array.from({ length: count }, (_, i) => 'task-' + i)
if (action === 'add')
  await Promise.all(ids.map(id => queue.add('size', randomBytes(bytes / 2).toString('hex'), { id })))
else {
  await queue.work({ size: text => text.length }, { concurrency: 20 })
  console.log(...new Set(await Promise.all(ids.map(id => queue.task(id).result()))))
}
await cluster.close()
`

test(
  'hub install - a hub of the previous release grows to three, after a refusal and a failed attempt',
  { ...OPTIONS, tags: ['previous-release'] },
  () =>
    withSite(async site => {
      const [one, two, three] = site.machines
      const packed = site.project.beside('old')
      await shell(`node scripts/pack.mjs --no-parts '${packed}'`, {
        cwd: await builtRelease(PREVIOUS_RELEASE),
        env: NPM,
      })
      cpSync(packed, one.pathOf('/root/old'), { recursive: true })
      // That release pins older dependencies, which the machine's cache lacks.
      const [cache, prefix] = [site.project.beside('old-cache'), site.project.beside('old-global')]
      await shell(`npm install --cache '${cache}' --global --prefix '${prefix}' '${packed}'/*.tgz`, {
        env: NPM,
      })
      cpSync(cache, one.pathOf('/root/.npm'), { recursive: true })
      const made = await one.run(
        'npm install -g ~/old/*.tgz; conclave hub init --address 10.9.0.1:7000 --systemd',
      )
      const also = '&also=host-2:7000,host-3:7000'
      const operator = valueOf('CONCLAVE_OPERATOR', made)
      const app = valueOf('CONCLAVE_CONNECT', made)
      const billing = (await one.run(`conclave hub secrets add billing -c '${operator}'`)).trim()
      for (const host of MACHINES) site.machines[host].write({ '/root/tasks.mjs': PROGRAM })
      const tasks = (machine, url: string, args: string) =>
        machine.run(`CONCLAVE_CONNECT='${url}' node ~/tasks.mjs ${args}`)
      for (const args of ['large 4 1000000', 'long 2000 20000', 'excess 3500 20000'])
        await tasks(one, app, `add ${args}`)

      await Promise.all(site.machines.map(machine => machine.run(INSTALL)))
      const init = `${INIT} --memory 1536MiB`
      await expectRefusal(one, init, /10\d MiB of tasks \(limit: 96 MiB\): pass --store/)
      await expectRefusal(one, JOIN, 'a single hub with data')
      expect(await tasks(one, app, 'run excess 3500')).toBe('20000\n')
      expect(
        JSON.parse(await one.run(`conclave store --json -c '${operator}'`)).objects.pages,
      ).toBeGreaterThan(0)

      const initAndJoin = async () => {
        const { code, stdout, stderr } = await one.try(init)
        expect([code, stderr]).toEqual([0, expect.stringMatching(`keeps serving alone[^]*${also}`)])
        for (const machine of [two, three]) machine.write({ '/root/token': stdout })
        await two.run(`${JOIN} <~/token`)
        await tasks(two, app, 'add meanwhile 1 10')
        return three.try(`${JOIN} <~/token`)
      }
      // A rejected port looks like one that is not open yet, so only the first election finds it.
      await one.run(block('7011', 'reject with tcp reset'))
      expect(await initAndJoin()).toMatchObject({ code: 1, stderr: expect.stringContaining('port 7011') })
      const cancel = blockOf('high-availability', 'sed -i')
      await one.run(`${cancel}${UNBLOCK}`)
      for (const machine of [two, three]) await machine.run('systemctl stop conclave-hub')
      await tasks(one, app, 'add alone 1 10')

      // The check must also work on the folder of a stopped hub, and leave none of root's files there.
      await one.run('systemctl stop conclave-hub')
      expect(await initAndJoin()).toMatchObject({ code: 0, stderr: expect.stringContaining('is ready') })
      await untilRedundant(two, operator + also)
      expect(await one.run('ls -lAR /var/lib/conclave')).not.toContain(' root ')
      await one.run(cancel)
      await eventually(
        async () =>
          expect(await one.run('journalctl -n 20 -u conclave-hub')).toContain('belongs to one of three hubs'),
        SLOWLY,
      )
      await site.switchOff(0)
      expect(await tasks(two, app + also, 'run large 4')).toBe('1000000\n')
      for (const [args, size] of [
        ['long 2000', 20_000],
        ['excess 3500', 20_000],
        ['meanwhile 1', 10],
        ['alone 1', 10],
      ])
        expect(await tasks(two, billing + also, `run ${args}`)).toBe(`${size}\n`)
    }),
)
