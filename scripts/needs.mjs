// What some tests need besides npm's packages. A test names each need as a tag, and the runner provides it just before
// the test's file. `node scripts/needs.mjs NAME...` provides needs by hand. Everything goes into `.cache`, without root.

import { execFile, execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync } from 'node:fs'
import { machine } from 'node:os'
import { delimiter, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { isProvided, provide, TEST_PROGRAMS, toolOf } from './programs.mjs'
import { builtRelease, PREVIOUS_RELEASE } from './releases.mjs'
import { root } from './workspaces.mjs'
import {
  currentZooKeeper,
  debianZooKeeper,
  fetchCurrentZooKeeper,
  fillMavenRepository,
  mavenRepository,
  unpackDebianZooKeeper,
} from './zookeeper.mjs'

const script = fileURLToPath(import.meta.url)
const cache = join(root, '.cache')
const isLinux = process.platform === 'linux'
export const SERVER_PACKAGES =
  'haproxy nftables default-jre-headless maven curl procps sed openssh-server rsync'.split(' ')

/** `requires` names what a machine must have, so that `canProvide` is true. */
export const NEEDS = {
  linux: { requires: 'Linux', isThere: () => isLinux },
  root: { requires: 'root on Linux', isThere: () => isLinux && process.getuid() === 0, isOptionalInCi: true },
  cc: { requires: 'a C compiler', isThere: fetchedWith('cc').canProvide, isOptionalInCi: true },
  // Any release will do. `needsOf` chooses one, unless the variable names an installation.
  'apache-zookeeper': {
    requires: 'Maven, apt-get or CONCLAVE_ZOOKEEPER_HOME',
    isThere: () => Boolean(process.env.CONCLAVE_ZOOKEEPER_HOME),
  },
  'current-zookeeper': {
    ...fetchedWith('mvn'),
    home: currentZooKeeper,
    isThere: () => existsSync(join(currentZooKeeper, 'bin', 'java')),
    provide: fetchCurrentZooKeeper,
  },
  'debian-zookeeper': {
    ...fetchedWith('apt-get'),
    home: debianZooKeeper,
    isThere: () => existsSync(debianZooKeeper),
    provide: unpackDebianZooKeeper,
  },
  'curator-and-kazoo': unpacked('peers', 'unpack-peers.sh'),
  shells: unpacked('shells', 'unpack-shells.sh'),
  systemd: debianImage('systemd'),
  'debian-server': debianImage('debian-server', ...SERVER_PACKAGES),
  'maven-repository': {
    ...fetchedWith('mvn'),
    isThere: () => existsSync(mavenRepository),
    provide: fillMavenRepository,
  },
  // Ubuntu has apt-get, but ships Chromium only as a snap.
  browser: { ...unpacked('chromium', 'unpack-browser.sh'), requires: 'Debian', canProvide: isDebian },
  ...Object.fromEntries(TEST_PROGRAMS.map(name => [name, program(name)])),
  'previous-release': release(PREVIOUS_RELEASE),
}

/** Returns the needs among these tags that this machine neither has nor can provide. */
export function missingNeedsOf(tags) {
  return needsOf(tags)
    .filter(name => !isAvailable(name))
    .map(name => NEEDS[name])
}

/** Provides the needs among these tags, and lets this process and its children find Apache ZooKeeper. */
export async function provideNeeds(tags) {
  for (const name of needsOf(tags)) {
    if (NEEDS[name].provide === undefined) continue
    // Another worker may be providing the same need, so even a folder that exists may be incomplete.
    mkdirSync(join(cache, 'locks'), { recursive: true })
    const command = NEEDS[name].isThere() ? ['true'] : [process.execPath, script, name]
    // The configuration of Vitest hides the certificates that downloads need behind a proxy.
    const env = { NODE_EXTRA_CA_CERTS: process.env.NPM_EXTRA_CA_CERTS, ...process.env }
    const startMs = performance.now()
    await promisify(execFile)('flock', [join(cache, 'locks', name), ...command], { env, maxBuffer: 64 << 20 })
    if (command.length > 1)
      console.log(`Provided ${name} in ${Math.round((performance.now() - startMs) / 1_000)} s.`)
  }
  if (runsZooKeeper(tags)) process.env.CONCLAVE_ZOOKEEPER_HOME ||= NEEDS[bestZooKeeper()].home
}

function needsOf(tags) {
  const names = tags.filter(tag => Object.hasOwn(NEEDS, tag) && tag !== 'apache-zookeeper')
  return [...new Set(runsZooKeeper(tags) ? [bestZooKeeper(), ...names] : names)]
}

/** Curator runs with ZooKeeper's Java and its jars. */
function runsZooKeeper(tags) {
  return ['apache-zookeeper', 'current-zookeeper', 'curator-and-kazoo'].some(tag => tags.includes(tag))
}

function bestZooKeeper() {
  return ['apache-zookeeper', 'current-zookeeper', 'debian-zookeeper'].find(isAvailable) ?? 'apache-zookeeper'
}

function isAvailable(name) {
  return NEEDS[name].isThere() || NEEDS[name].canProvide?.() === true
}

function fetchedWith(tool) {
  return {
    requires: `${tool} on Linux`,
    canProvide: () =>
      isLinux && process.env.PATH.split(delimiter).some(folder => existsSync(join(folder, tool))),
    // Few machines have these tools.
    isOptionalInCi: ['micromamba', 'go'].includes(tool),
  }
}

function unpacked(folder, unpacker, ...args) {
  return {
    ...fetchedWith('apt-get'),
    isThere: () => existsSync(join(cache, folder)),
    provide: () =>
      execFileSync(join(root, 'scripts', unpacker), [join(cache, folder), ...args], { stdio: 'inherit' }),
  }
}

function debianImage(folder, ...packages) {
  return {
    ...unpacked(folder, 'unpack-systemd.sh', ...packages),
    requires: 'Debian',
    canProvide: isDebian,
    // This file belongs to the most recently added package, so an outdated image is rebuilt.
    isThere: () => existsSync(join(cache, folder, `usr/lib/${machine()}-linux-gnu/libatomic.so.1`)),
  }
}

function program(name) {
  return { ...fetchedWith(toolOf(name)), isThere: () => isProvided(name), provide: () => provide(name) }
}

function release(commit) {
  return {
    ...fetchedWith('git'),
    isThere: () => existsSync(join(cache, 'releases', commit)),
    provide: () => builtRelease(commit),
  }
}

function isDebian() {
  return existsSync('/etc/os-release') && /^ID=debian$/m.test(readFileSync('/etc/os-release', 'utf8'))
}

async function main(tags) {
  const unknown = tags.find(tag => !Object.hasOwn(NEEDS, tag))
  if (unknown !== undefined)
    throw new Error(`There is no need ${unknown}. Choose from: ${Object.keys(NEEDS).join(', ')}.`)
  for (const name of needsOf(tags)) {
    const need = NEEDS[name]
    if (!isAvailable(name)) throw new Error(`${name} requires ${need.requires}.`)
    if (!need.isThere()) await need.provide()
    if (!need.isThere()) throw new Error(`Providing ${name} has failed: see above.`)
  }
}

if (process.argv[1] === script) {
  await main(process.argv.slice(2)).catch(error => {
    console.error(error.message)
    process.exitCode = 1
  })
}
