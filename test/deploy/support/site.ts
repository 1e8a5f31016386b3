import { cpSync, realpathSync, rmSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { ZOOKEEPER_VERSION } from '@conclave/launcher'
import { expect } from 'vitest'
import { readText, root } from '../../architecture/repository.ts'
import { addressOf, Hosts } from '../../cluster/support/hosts.ts'
import { Project } from '../../install/project.ts'
import { Traffic } from './fleet.ts'
import { shell } from './guides.ts'
import { SystemdMachine } from './systemd-machine.ts'

/** The indexes of host-1, host-2 and host-3. */
export const MACHINES: readonly number[] = [0, 1, 2]
/** A fourth machine on the private network, which runs no hub. See `addBackupServer`. */
export const BACKUP_SERVER = 3
/** The host of the users, which is outside the private network. */
export const OUTSIDE = 4
/** A machine that is sold with 2 GiB leaves about this much to its programs. */
export const MEMORY_BYTES = 2e9
/** The quick start's `package.json`. It has installed Conclave from a clone, which the machines lack. */
export const MANIFEST: string = JSON.stringify({
  name: 'shop',
  type: 'module',
  dependencies: {
    ...JSON.parse(readText('examples/shop/package.json')).dependencies,
    conclave: 'git+file:///home/ada/conclave',
  },
})

const TRAFFIC = fileURLToPath(new URL('fleet-traffic.js', import.meta.url))
const MAVEN_REPOSITORY = join(root, `.cache/programs/zookeeper-${ZOOKEEPER_VERSION}-maven`)
/** The image has run none of its packages' install scripts, which would do this. */
const CONFIGURE_PACKAGES = `ln -s ../lib/node_modules/npm/bin/npm-cli.js /usr/local/bin/npm
ln -s /usr/lib/jvm/default-java/bin/java /usr/bin
ln -s which.debianutils /usr/bin/which
useradd --system --user-group haproxy
systemd-tmpfiles --create haproxy.conf
systemctl enable --now haproxy`

const ipv6Of = (address: string): string => `fd00::${address.replaceAll('.', ':')}`

export const nameOf = (host: number): string =>
  host === BACKUP_SERVER ? 'backup-server' : `host-${host + 1}`

/**
 * Three Debian machines with systemd, Node.js, Java, nftables and HAProxy, and with Conclave's two tarballs in `/root`.
 * They share no folder. They have no internet either, so npm works offline from a warm cache.
 * Give the test the tags `root`, `debian-server` and `current-zookeeper`.
 */
export class Site implements AsyncDisposable {
  readonly hosts: Hosts = new Hosts(OUTSIDE + 1)
  readonly project: Project = new Project()
  /** `boot` fills this list, and `replace` changes it. */
  readonly machines: SystemdMachine[] = []
  readonly addresses: string[] = [...[...MACHINES, BACKUP_SERVER].map(addressOf), '10.9.1.1']
  /** What each new machine gets a copy of, by its path there. */
  #copies: Readonly<Record<string, string>> = {}
  #registry = ''
  readonly #hasIpv6: boolean

  /** With `hasIpv6`, each name also has an IPv6 address. */
  constructor({ hasIpv6 = false } = {}) {
    this.#hasIpv6 = hasIpv6
  }

  async boot(): Promise<void> {
    const { project } = this
    const tarball = await project.pack({ withJars: true })
    const jars = tarball.replace(/conclave-(?=[^/]*$)/, '$&zookeeper-')
    const cache = project.beside('npm-cache')
    project.write({ 'package.json': MANIFEST })
    await project.install('--cache', cache, tarball)
    await project.install('--cache', cache, '--global', '--prefix', project.beside('global'), tarball)
    this.#registry = await shell('npm config get registry')
    const npm = dirname(dirname(realpathSync((await shell('command -v npm')).trim())))
    this.#copies = {
      [`/root/${basename(tarball)}`]: tarball,
      [`/root/${basename(jars)}`]: jars,
      '/root/.npm': cache,
      '/usr/local/lib/node_modules/npm': npm,
    }
    this.#plugIn(OUTSIDE)
    await Promise.all(MACHINES.map(host => this.#create(host)))
  }

  /** Gives a machine Maven, which works offline. Give the test the tag `maven-repository`. */
  async addMaven(host: number): Promise<void> {
    const machine = this.machines[host]!
    cpSync(realpathSync(MAVEN_REPOSITORY), machine.pathOf('/root/.m2/repository'), { recursive: true })
    machine.write({ '/root/.m2/settings.xml': '<settings><offline>true</offline></settings>' })
    await machine.run('ln -s /usr/share/maven/bin/mvn /usr/bin')
  }

  /** Boots the machine `backup-server`, where root of each present or later machine can log in with SSH. */
  async addBackupServer(): Promise<void> {
    await this.#create(BACKUP_SERVER)
    const server = this.machines[BACKUP_SERVER]!
    await server.run(`useradd --system sshd
      ssh-keygen -t ed25519 -N '' -f /etc/ssh/ssh_host_ed25519_key
      ssh-keygen -t ed25519 -N '' -f ~/.ssh/id_ed25519
      cp ~/.ssh/id_ed25519.pub ~/.ssh/authorized_keys
      echo "backup-server $(cat /etc/ssh/ssh_host_ed25519_key.pub)" >~/.ssh/known_hosts
      touch /etc/ssh/sshd_config
      systemctl start ssh`)
    const keys = server.pathOf('/root/.ssh')
    this.#copies = { ...this.#copies, '/root/.ssh': keys }
    for (const host of MACHINES) cpSync(keys, this.machines[host]!.pathOf('/root/.ssh'), { recursive: true })
  }

  async #create(host: number): Promise<void> {
    const machine = new SystemdMachine(this.project.beside(nameOf(host)), {
      image: 'debian-server',
      hostName: nameOf(host),
      network: this.hosts.namespaceFileOf(host),
      memoryBytes: MEMORY_BYTES,
    })
    this.machines[host] = machine
    for (const [path, source] of Object.entries(this.#copies))
      cpSync(source, machine.pathOf(path), { recursive: true })
    machine.write({
      '/root/.npmrc': `offline=true\naudit=false\nregistry=${this.#registry}`,
    })
    this.#publishNames()
    await this.switchOn(host)
    await machine.run(CONFIGURE_PACKAGES)
  }

  #publishNames(): void {
    const lines = this.addresses
      .slice(0, OUTSIDE)
      .flatMap((address, host) =>
        [address, ...(this.#hasIpv6 ? [ipv6Of(address)] : [])].map(each => `${each} ${nameOf(host)}\n`),
      )
    for (const machine of this.machines)
      machine.write({ '/etc/hosts': `127.0.0.1 localhost\n${lines.join('')}` })
  }

  /** Cuts the power. The cable goes first, so that no peer sees a connection close. */
  async switchOff(host: number): Promise<void> {
    expect(this.machines[host]!.oomKills, `OOM kills on ${nameOf(host)}`).toBe(0)
    this.hosts.disconnect(host)
    await this.machines[host]!.switchOff()
  }

  async switchOn(host: number): Promise<void> {
    this.#plugIn(host)
    await this.machines[host]!.boot()
  }

  #plugIn(host: number): void {
    this.hosts.reset(host, this.addresses[host])
    this.hosts.ip(host, 'route add 10.9.0.0/16 dev cable')
    if (this.#hasIpv6) this.hosts.ip(host, `address add ${ipv6Of(this.addresses[host]!)}/64 dev cable nodad`)
  }

  /** Boots a new machine with the same name and an empty disk, and updates `/etc/hosts` on all machines. */
  async replace(host: number, address: string = addressOf(host + 10)): Promise<void> {
    await this.switchOff(host)
    rmSync(this.machines[host]!.pathOf('/'), { recursive: true })
    this.addresses[host] = address
    await this.#create(host)
  }

  /** Sends steady requests from outside to port 80 of a machine. `rates` has the requests per second by path. */
  traffic(host: number, rates: Readonly<Record<string, number>>): Traffic {
    const args = [TRAFFIC, `http://${this.addresses[host]}`, JSON.stringify(rates)]
    return new Traffic(this.hosts.start(OUTSIDE, [process.execPath, ...args]))
  }

  /** Resolves with the status of a request from outside, or `TimeoutError` if the firewall drops it. */
  async askFromOutside(url: string, method = 'GET'): Promise<string> {
    const script = `fetch('${url}', { method: '${method}', signal: AbortSignal.timeout(5000) }).then(({ status }) => status, ({ name }) => name).then(console.log)`
    return this.hosts.start(OUTSIDE, [process.execPath, '-e', script]).line(line => line)
  }

  /** The end of each machine's journal, without the line that the quick start prints for each search. */
  async logs(): Promise<string> {
    const command = 'journalctl -u "conclave*" --no-pager | grep -v "somebody searched" | tail -n 300'
    const journals = this.machines.map(machine => machine.try(command))
    return (await Promise.all(journals)).map(({ stdout }) => stdout).join('\n')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const pid of this.hosts.processesOn(OUTSIDE)) process.kill(pid, 'SIGKILL')
    await Promise.all(this.machines.map(machine => machine.switchOff()))
    this.hosts[Symbol.dispose]()
    await this.project[Symbol.asyncDispose]()
  }
}
