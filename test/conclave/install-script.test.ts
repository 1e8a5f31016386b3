import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import {
  eventually,
  findZooKeeper,
  fourLetterWord,
  freePort,
  TemporaryFolder,
  TestProcess,
} from '@conclave/testing'
import { ZooKeeper } from 'conclave'
import { EmbeddedServer } from 'conclave/server'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { currentZooKeeper } from '../../scripts/zookeeper.mjs'
import { BIN } from '../support/conclave.ts'

const PATIENCE = { timeoutMs: 120_000, everyMs: 200 }

let folder: TemporaryFolder
let hosts: Host[]
beforeEach(() => {
  folder = new TemporaryFolder()
  hosts = []
})
afterEach(async () => {
  await Promise.all(hosts.map(host => host.stop()))
  await folder.remove()
})

/**
 * Runs the generated files of one server below a folder, as this user, and on the loopback address. This process plays
 * systemd: it runs the unit's command when the script asks for a restart.
 */
class Host {
  readonly root: string
  readonly port: number
  #server: TestProcess | undefined

  constructor(root: string, port: number) {
    const { java } = findZooKeeper()!
    this.root = root
    this.port = port
    for (const path of ['bin', 'etc/systemd/system']) mkdirSync(this.path(path), { recursive: true })
    for (const name of ['zoo.cfg', 'zookeeper.service', 'install.sh']) {
      const moved = readFileSync(this.path(name), 'utf8')
        .replace(/\/(etc|opt|var\/lib)\//g, `${this.root}$&`)
        .replaceAll('/usr/bin/java', this.path('bin/java'))
        .replace(/ -[og] zookeeper/g, '')
      writeFileSync(this.path(name), moved)
    }
    this.program('java', `exec '${java}' -XX:TieredStopAtLevel=1 "$@"`)
    for (const name of ['apt-get', 'chown', 'useradd']) this.program(name, ':')
    this.program('mvn', `cp -r '${currentZooKeeper}/lib' .`)
    this.program('journalctl', `cat '${this.path('log')}'`)
    const started = this.path('started')
    const restart = `rm -f '${started}'; echo restart; until [ -e '${started}' ]; do sleep 0.1; done`
    this.program('systemctl', `[ "$1" != restart ] || { ${restart}; }`)
  }

  path(name: string): string {
    return join(this.root, name)
  }

  program(name: string, script: string): void {
    writeFileSync(this.path(`bin/${name}`), `#!/bin/sh\n${script}\n`, { mode: 0o755 })
  }

  edit(from: string | RegExp, to: string): void {
    writeFileSync(this.path('zoo.cfg'), readFileSync(this.path('zoo.cfg'), 'utf8').replace(from, to))
  }

  async install(
    waitSeconds = 240,
    home = '',
  ): Promise<{ code: number | null; stdout: string; stderr: string }> {
    const env = {
      PATH: `${this.path('bin')}:${process.env['PATH']}`,
      WAIT_SECONDS: String(waitSeconds),
      CONCLAVE_ZOOKEEPER_HOME: home,
    }
    const script = new TestProcess('sh', [this.path('install.sh')], { env })
    const asksForRestart = script.line(line => line === 'restart' || undefined).catch(() => false)
    if (await asksForRestart) await this.#restart()
    const { code } = await script.ended
    return { code, stdout: script.stdout, stderr: script.stderr }
  }

  async stop(): Promise<void> {
    await this.#server?.kill()
  }

  async #restart(): Promise<void> {
    await this.stop()
    const unit = readFileSync(this.path('etc/systemd/system/zookeeper.service'), 'utf8')
    const [, command] = /^ExecStart=(.*)$/m.exec(unit)!
    this.#server = new TestProcess('sh', ['-c', `exec ${command} >'${this.path('log')}' 2>&1`])
    writeFileSync(this.path('started'), '')
  }
}

/** Generates the files of three servers, and moves all their ports to free ones of 127.0.0.1. */
async function threeHosts(command: readonly string[] = ['init']): Promise<readonly [Host, Host, Host]> {
  const names = ['zk1', 'zk2', 'zk3']
  execFileSync(
    process.execPath,
    [BIN, 'ensemble', ...command, '--hosts', names.join(), '--out', folder.path],
    { stdio: 'ignore' },
  )
  const ports: number[] = []
  let servers = ''
  for (const id of [1, 2, 3]) {
    ports.push(await freePort())
    servers += `server.${id}=127.0.0.1:${await freePort()}:${await freePort()};127.0.0.1:${ports.at(-1)}\n`
  }
  hosts = names.map((name, i) => new Host(join(folder.path, name), ports[i]!))
  for (const host of hosts) {
    host.edit(/^server\.1=.*/ms, servers)
    host.edit('quorumListenOnAllIPs=true', 'quorumListenOnAllIPs=false')
  }
  return hosts as [Host, Host, Host]
}

describe('install.sh', { tags: ['apache-zookeeper', 'current-zookeeper'] }, () => {
  test('ZooKeeper 3.4 is refused before anything is configured', async () => {
    const [host] = await threeHosts()
    host.program('java', 'echo 3.4.13')
    const { code, stderr } = await host.install()
    expect(stderr).toMatch(/^install.sh: this system has ZooKeeper 3.4.13, and zoo.cfg needs 3.5 or newer/)
    expect([code, existsSync(host.path('etc/zookeeper'))]).toEqual([1, false])
  })

  test('--memory sets the heap, which the script compares with the machine', async () => {
    const [host] = await threeHosts(['init', '--memory', '9000GB'])
    host.program('systemctl', ':')
    expect((await host.install(0)).stderr).toContain('too little memory for a heap of 6144000 MiB')
  })

  test('a jar with another checksum is refused', async () => {
    const [host] = await threeHosts()
    host.program('mvn', `cp -r '${currentZooKeeper}/lib' .; for jar in lib/netty-*; do echo >>$jar; done`)
    expect(await host.install()).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('do not match their checksums'),
    })
    expect(existsSync(host.path('opt'))).toBe(false)
  })

  test("without Maven's jars the system's package runs, and a second run keeps each choice", async () => {
    const [host] = await threeHosts()
    host.program('java', 'echo 3.8.0')
    host.program('systemctl', ':')
    host.program('mvn', 'exit 1')
    const classPathAfter = async (home: string): Promise<string> => {
      await host.install(0, home)
      return / -cp (\S+)/.exec(readFileSync(host.path('etc/systemd/system/zookeeper.service'), 'utf8'))![1]!
    }
    expect((await host.install(0)).stderr).toMatch(
      /Maven could not fetch.*3.8.0 can lose acknowledged writes/s,
    )
    host.program('mvn', `cp -r '${currentZooKeeper}/lib' .`)
    expect(await classPathAfter('')).toContain('/usr/share/java/zookeeper.jar')
    for (const home of ['/own', '']) expect(await classPathAfter(home)).toBe('/own/conf:/own/lib/*:/own/*')
  })

  test('a server with passwords for SASL leaves FIPS mode', async () => {
    const [host] = await threeHosts()
    const [unit, jaas] = [host.path('zookeeper.service'), host.path('jaas.conf')]
    writeFileSync(jaas, 'Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_a="b"; };')
    writeFileSync(
      unit,
      readFileSync(unit, 'utf8').replace(' -cp ', ` -Djava.security.auth.login.config=${jaas}$&`),
    )
    host.program('systemctl', ':')
    await host.install(0)
    expect(readFileSync(host.path('etc/zookeeper/zoo.cfg'), 'utf8')).toMatch(/^fips-mode=false$/m)
  })

  test('a server that cannot start is a failure, and a heap above the memory is a warning', async () => {
    const [host] = await threeHosts()
    const unit = host.path('zookeeper.service')
    writeFileSync(unit, readFileSync(unit, 'utf8').replace(/-Xmx\d+g/, '-Xmx9999g'))
    host.edit('tickTime=2000', 'tickTime=soon')
    const { code, stderr } = await host.install(3)
    expect(stderr).toContain('warning: this machine has too little memory for a heap of 9999 GiB')
    expect(stderr).toMatch(/install.sh: the server does not answer on port \d+: see its log above\n$/)
    expect(code).toBe(1)
  })

  test('with --reconfig, a second run applies edits, keeps the list of servers, and waits for the server', async () => {
    const [first, second, third] = await threeHosts(['init', '--reconfig'])
    expect(await first.install()).toMatchObject({ code: 0, stdout: expect.stringContaining('a majority') })
    for (const host of [second, third]) expect((await host.install()).code).toBe(0)
    await eventually(async () => (await ask(first, 'srvr')).includes('Mode:'), { timeoutMs: 120_000 })

    first.edit('maxClientCnxns=200', 'maxClientCnxns=77')
    first.edit(/^server\.3=.*\n/m, '')
    const { code, stdout } = await first.install()
    expect(stdout).toMatch(/The list of servers stays as it is.*runs as (leader|follower)\.\n$/s)
    expect(code).toBe(0)
    expect(await ask(first, 'conf')).toMatch(/^maxClientCnxns=77$.*^server\.3=/ms)

    first.edit('syncLimit=5', 'syncLimit=never')
    expect((await first.install(3)).code).toBe(1)
  })

  test('two replaced machines do not bring back adopted data, and an operator can let the survivor win', async () => {
    const dataDir = join(folder.path, 'embedded')
    {
      await using server = await EmbeddedServer.start({ dataDir, port: 0 })
      await using zk = await ZooKeeper.connect(server.connectString)
      await zk.create('/adopted')
    }
    const [survivor, ...replaced] = await threeHosts(['adopt', dataDir])
    await Promise.all(hosts.map(host => host.install()))
    {
      await using zk = await connect(survivor)
      await zk.create('/adopted/later')
    }
    for (const host of hosts) await host.stop()
    for (const host of replaced) rmSync(host.path('var'), { recursive: true })
    await Promise.all(replaced.map(host => host.install()))
    await survivor.install()
    for (const host of replaced) {
      await eventually(() => /:\d+ has data/.test(readFileSync(host.path('log'), 'utf8')), PATIENCE)
      expect(await ask(host, 'srvr')).toContain('not currently serving')
    }
    writeFileSync(replaced[1].path('var/lib/zookeeper/initialize'), '')
    await using zk = await connect(replaced[1])
    expect(await zk.exists('/adopted/later')).not.toBeNull()
  })
})

async function connect(host: Host): Promise<ZooKeeper> {
  await eventually(async () => (await ask(host, 'srvr')).includes('Mode:'), PATIENCE)
  return ZooKeeper.connect(`127.0.0.1:${host.port}`, { sessionTimeoutMs: 40_000 })
}

function ask({ port }: Host, word: string): Promise<string> {
  return fourLetterWord({ host: '127.0.0.1', port }, word)
}
