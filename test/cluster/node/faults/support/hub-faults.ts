import { rmSync } from 'node:fs'
import { fillDiskOf } from '../../../../support/full-disk.ts'
import { all, cutOff, FAULTS, freeze, type Fault } from './faults.ts'
import { HUB_HOST, type Site } from './site.ts'

type Faults = Readonly<Record<string, Fault>>

const ofHub = (begin: Fault['begin']): Fault => ({
  target: 'any',
  losers: 'everybody',
  begin: (site, host) => begin(site, host % site.hubs),
})

const restart: Fault['begin'] = ({ services }, hub) => {
  services.processOf(`hub ${hub}`).signal('SIGTERM')
  return () => {}
}

const killServer: Fault['begin'] = (site, hub) => {
  site.signalHost(hub, 'SIGKILL', site.services.processOf(`hub ${hub}`).pid)
  return () => {}
}

const freezeServer: Fault['begin'] = (site, hub) => {
  site.signalHost(hub, 'SIGSTOP', site.services.processOf(`hub ${hub}`).pid)
  return () => site.signalHost(hub, 'SIGCONT')
}

const killRunners: Fault['begin'] = (site, host) =>
  all(site.runnersOn(host).map(name => site.services.kill(name)))

const OF_APPLICATIONS: Faults = {
  'cut off a host': { target: 'any', losers: 'host', begin: cutOff },
  ...Object.fromEntries(
    ['cut one direction', 'freeze the holders of a host', 'kill all holders of a host'].map(name => [
      name,
      { ...FAULTS[name]!, target: 'any' },
    ]),
  ),
}

const OF_ANY_HUB: Faults = {
  'kill a hub': ofHub(({ services }, hub) => services.kill(`hub ${hub}`)),
  'restart a hub': ofHub(restart),
  'freeze a hub': ofHub((site, hub) => freeze(site, `hub ${hub}`)),
  'cut off a hub': ofHub((site, hub) => cutOff(site, HUB_HOST + hub)),
}

const HUB_FAULTS: Faults = {
  ...OF_ANY_HUB,
  'fill the disk of the hub': ofHub(({ services }) => fillDiskOf(services.processOf('hub 0').pid)),
  ...OF_APPLICATIONS,
}

const THREE_HUB_FAULTS: Faults = {
  ...OF_ANY_HUB,
  'kill the server of a hub': ofHub(killServer),
  'freeze the server of a hub': ofHub(freezeServer),
  'replace a hub': ofHub((site, hub) => {
    const start = site.services.kill(`hub ${hub}`)
    site.signalHost(hub, 'SIGKILL')
    rmSync(site.dataOfHub(hub), { recursive: true, force: true })
    return start
  }),
  ...OF_APPLICATIONS,
}

/** Long enough for a new leader to take office before the fault ends. */
const CHANGE_OF_LEADER_MS = 10_000

const aimed = (target: Fault['target'], begin: Fault['begin']): Fault => ({
  target,
  losers: 'everybody',
  minMs: CHANGE_OF_LEADER_MS,
  begin,
})

const AIMED_AT_ONE_HUB: Faults = {
  'restart a hub, and cut off a host': aimed('busyRunner', (site, host) =>
    all([cutOff(site, host), restart(site, 0)]),
  ),
  'kill a hub for a moment, and cut off a host': aimed('busyRunner', (site, host) => {
    site.services.processOf('hub 0').signal('SIGKILL')
    return cutOff(site, host)
  }),
  'kill a hub for a moment, and a runner': aimed('busyRunner', (site, host) => {
    site.services.processOf('hub 0').signal('SIGKILL')
    return killRunners(site, host)
  }),
}

/** The new leader learns of the workers late and one by one, and one worker returns later than the others. */
const AIMED_AT_REMOTE_SERVER: Faults = {
  'restart a hub with a slow server, and cut off a host': {
    ...aimed('busyRunner', (site, host) => all([site.slowRegistry(), cutOff(site, host), restart(site, 0)])),
    awaitsLeader: true,
  },
}

/** Tasks end while the leader's writes wait. Their workers link again through other hubs, and then the leader is replaced. */
const AIMED_AT_THREE_HUBS: Faults = {
  'kill the server of the leading hub': aimed('leadingHub', killServer),
  'freeze the server of the leading hub': aimed('leadingHub', freezeServer),
  'cut off the leading hub, and kill a runner': aimed('leadingHub', (site, hub) =>
    all([cutOff(site, HUB_HOST + hub), killRunners(site, hub)]),
  ),
}

/** `aimed` has the faults that change the leader while handlers run. Chance alone would seldom choose their targets and times. */
export function faultsOfHubs({ hubs, hasRemoteServer }: Site): {
  readonly usual: Faults
  readonly aimed: Faults
} {
  if (hubs > 1) return { usual: THREE_HUB_FAULTS, aimed: AIMED_AT_THREE_HUBS }
  if (hasRemoteServer) return { usual: { ...OF_ANY_HUB, ...OF_APPLICATIONS }, aimed: AIMED_AT_REMOTE_SERVER }
  return { usual: HUB_FAULTS, aimed: AIMED_AT_ONE_HUB }
}
