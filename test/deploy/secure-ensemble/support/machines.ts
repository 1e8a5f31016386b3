import { existsSync, mkdirSync, readdirSync, realpathSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { assert } from '@conclave/core'
import { findZooKeeper, TemporaryFolder, TestProcess } from '@conclave/testing'
import { currentZooKeeper, debianZooKeeper } from '../../../../scripts/zookeeper.mjs'
import { addressOf, CONCLAVE, Hosts } from '../../../cluster/support/hosts.ts'

export const SERVERS = ['zk1', 'zk2', 'zk3'] as const
/** The operator's machine, from which the guide's commands run. */
const DESK = 'desk'
const NAMES = [...SERVERS, DESK] as const
export type Machine = (typeof NAMES)[number]

/** Only the fast compiler: this halves the time of the start. */
const JAVA_OPTIONS = '-XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData'

/** Plays systemd for the installed unit: its user, its folder and its command. */
const SYSTEMCTL = `stop() {
  pid=$(cat /var/log/zookeeper.pid 2>/dev/null) && kill "-$1" "$pid" || return 0
  while [ -e "/proc/$pid" ]; do sleep 0.05; done
  rm /var/log/zookeeper.pid
}
setting() { sed -n "s/^$1=//p" /etc/systemd/system/zookeeper.service; }
case $1 in
  kill) stop KILL ;;
  stop) stop TERM ;;
  restart)
    stop TERM
    cd "$(setting WorkingDirectory)"
    setpriv --reuid "$(setting User)" --regid "$(setting User)" --clear-groups $(setting ExecStart) </dev/null >>/var/log/zookeeper.log 2>&1 &
    echo $! >/var/log/zookeeper.pid
    ;;
esac`

/** What a command has printed. */
export interface Outcome {
  readonly code: number | null
  readonly stdout: string
  readonly stderr: string
}

/**
 * Three Debian machines and a desk, each with its own network, processes and system folders. Generated files run on them
 * unchanged. Scripts stand in for `ssh`, `scp`, Maven and systemd, and Debian's packages are installed already.
 */
export class Machines implements AsyncDisposable {
  readonly #hosts = new Hosts(NAMES.length)
  readonly #folder = new TemporaryFolder()
  readonly #processes: TestProcess[] = []

  /** Resolves when all machines are up. */
  async start(): Promise<void> {
    mkdirSync(this.#path('bin'))
    const home = `${this.#path('home')}/\${target#root@}`
    this.#script('ssh', `target=$1; shift; exec "${this.#path('bin')}/on-\${target#root@}" "$@"`)
    this.#script('scp', `target=\${3%:}; cp -r "$2" "${home}/"`)
    this.#script('conclave', `exec ${CONCLAVE.map(word => `'${word}'`).join(' ')} "$@"`)
    this.#script('systemctl', SYSTEMCTL)
    this.#script('journalctl', 'tail -n 30 /var/log/zookeeper.log')
    this.#script('apt-get', 'exit 1')
    this.#script('mvn', `cp -r '${currentZooKeeper}/lib' .`)
    // Programs in the homes import `conclave` from here.
    symlinkSync(
      fileURLToPath(new URL('../../../../node_modules', import.meta.url)),
      this.#path('node_modules'),
    )
    await Promise.all(NAMES.map(name => this.#boot(name)))
  }

  /** A path in the home of a machine, where its commands start. */
  fileOn(machine: Machine, name = ''): string {
    return this.#path(join('home', machine, name))
  }

  /** Starts a shell command. It ends with its machine at the latest. */
  spawn(machine: Machine, command: string): TestProcess {
    const env = {
      PATH: `${this.#path('bin')}:${process.env['PATH']}:/usr/sbin`,
      WAIT_SECONDS: '240',
      CONCLAVE_ZOOKEEPER_HOME: '',
      XDG_DATA_HOME: this.fileOn(machine),
    }
    const child = new TestProcess(this.#path(`bin/on-${machine}`), ['sh', '-ec', command], {
      env,
      name: command,
    })
    this.#processes.push(child)
    return child
  }

  async try(machine: Machine, command: string): Promise<Outcome> {
    const child = this.spawn(machine, command)
    const { code } = await child.ended
    return { code, stdout: child.stdout, stderr: child.stderr }
  }

  /** Resolves to the standard output. Rejects if the command fails. */
  async run(machine: Machine, command: string): Promise<string> {
    const { code, stdout, stderr } = await this.try(machine, command)
    if (code !== 0) throw new Error(`'${command}' has failed on ${machine} (${code}):\n${stdout}${stderr}`)
    return stdout
  }

  async #boot(name: Machine): Promise<void> {
    const layers = this.#path(`layers-${name}`)
    for (const path of [layers, this.fileOn(name)]) mkdirSync(path, { recursive: true })
    // As on Debian, a machine's own name leads to a loopback address. Reverse DNS gives other names than `--hosts`.
    const names = NAMES.map((each, i) => `${each === name ? '127.0.1.1' : addressOf(i)} rack-${i} ${each}`)
    const setUp = `
      mount -t tmpfs layers '${layers}'
      for folder in /etc /opt /usr/bin /usr/share /var/lib /var/log; do
        mkdir -p "${layers}$folder/upper" "${layers}$folder/work"
        mount -t overlay overlay -o "lowerdir=$folder,upperdir=${layers}$folder/upper,workdir=${layers}$folder/work" "$folder"
      done
      for folder in /etc/zookeeper /etc/systemd/system /var/lib/zookeeper; do
        mkdir -p "$folder"
        mount -t tmpfs -o mode=755 empty "$folder"
      done
      printf '%s\\n' '127.0.0.1 localhost' ${names.map(line => `'${line}'`).join(' ')} >/etc/hosts
      printf '%s: files\\n' passwd group shadow hosts >/etc/nsswitch.conf
      ${installZooKeeper()}
      echo ready
      ${name === DESK ? 'exec sleep infinity' : 'sleep infinity & wait'}`
    // All processes of a machine end with its first one. The desk must see the others, to enter them.
    const ownProcesses = name === DESK ? [] : ['--pid', '--fork', '--kill-child', '--mount-proc']
    const command = ['unshare', '--mount', ...ownProcesses, 'bash', '-ec', setUp]
    const first = this.#hosts.start(NAMES.indexOf(name), command, { hostName: name })
    this.#processes.push(first)
    await first.line(line => line === 'ready' || undefined)
    const enter = `nsenter --target ${first.pid} --mount --net --uts --pid=/proc/${first.pid}/ns/pid_for_children`
    this.#script(`on-${name}`, `exec ${enter} env -C '${this.fileOn(name)}' "$@"`)
  }

  #script(name: string, text: string): void {
    writeFileSync(this.#path(`bin/${name}`), `#!/bin/sh\n${text}\n`, { mode: 0o755 })
  }

  #path(name: string): string {
    return join(this.#folder.path, name)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    // The desk has no first process that takes the others along.
    for (const pid of this.#hosts.processesOn(NAMES.indexOf(DESK))) {
      try {
        process.kill(pid, 'SIGKILL')
      } catch {
        // It has ended meanwhile.
      }
    }
    await Promise.all(this.#processes.map(child => child.kill()))
    this.#hosts[Symbol.dispose]()
    await this.#folder.remove()
  }
}

/** Commands that put Java and Debian's jars where the packages put them, so that the generated class path counts. */
function installZooKeeper(): string {
  const { java, classPath } = findZooKeeper({ ...process.env, CONCLAVE_ZOOKEEPER_HOME: debianZooKeeper })!
  const jars = dirname(classPath.split(':').at(-1)!)
  assert(existsSync(join(jars, 'zookeeper.jar')), "this test needs Debian's packages of ZooKeeper")
  // The user `zookeeper` may not be able to enter the clone, in which `unpack-zookeeper.sh` has put Java.
  const unpacked = join(dirname(jars), 'usr/lib/jvm')
  const program = existsSync(unpacked)
    ? `/var/lib/java/usr/lib/jvm/${readdirSync(unpacked).find(name => existsSync(join(unpacked, name, 'bin/java')))}/bin/java`
    : realpathSync(java)
  return `mkdir -p /usr/share/java /var/lib/java
      mount --bind '${jars}' /usr/share/java
      mount --bind '${dirname(jars)}' /var/lib/java
      rm -f /usr/bin/java
      printf '#!/bin/sh\\nexec ${program} ${JAVA_OPTIONS} "$@"\\n' >/usr/bin/java
      chmod 755 /usr/bin/java`
}
