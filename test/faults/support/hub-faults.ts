import { rmSync } from 'node:fs'
import { fillDiskOf } from '../../support/full-disk.ts'
import { cutOff, FAULTS, freeze, type Fault } from './faults.ts'
import { HUB_HOST } from './site.ts'

const ofHub = (begin: Fault['begin']): Fault => ({
  target: 'any',
  losers: 'everybody',
  begin: (site, host) => begin(site, host % site.hubs),
})

const OF_APPLICATIONS: Readonly<Record<string, Fault>> = {
  'cut off a host': { target: 'any', losers: 'host', begin: cutOff },
  ...Object.fromEntries(
    ['cut one direction', 'freeze the holders of a host', 'kill all holders of a host'].map(name => [
      name,
      { ...FAULTS[name]!, target: 'any' },
    ]),
  ),
}

const OF_ANY_HUB: Readonly<Record<string, Fault>> = {
  'kill a hub': ofHub(({ services }, hub) => services.kill(`hub ${hub}`)),
  'restart a hub': ofHub(({ services }, hub) => {
    services.processOf(`hub ${hub}`).signal('SIGTERM')
    return () => {}
  }),
  'freeze a hub': ofHub((site, hub) => freeze(site, `hub ${hub}`)),
  'cut off a hub': ofHub((site, hub) => cutOff(site, HUB_HOST + hub)),
}

/** The faults of a site with one hub. */
export const HUB_FAULTS: Readonly<Record<string, Fault>> = {
  ...OF_ANY_HUB,
  'fill the disk of the hub': ofHub(({ services }) => fillDiskOf(services.processOf('hub 0').pid)),
  ...OF_APPLICATIONS,
}

export const THREE_HUB_FAULTS: Readonly<Record<string, Fault>> = {
  ...OF_ANY_HUB,
  'kill the server of a hub': ofHub((site, hub) => {
    site.signalHost(hub, 'SIGKILL', site.services.processOf(`hub ${hub}`).pid)
    return () => {}
  }),
  'freeze the server of a hub': ofHub((site, hub) => {
    site.signalHost(hub, 'SIGSTOP', site.services.processOf(`hub ${hub}`).pid)
    return () => site.signalHost(hub, 'SIGCONT')
  }),
  'replace a hub': ofHub((site, hub) => {
    const start = site.services.kill(`hub ${hub}`)
    site.signalHost(hub, 'SIGKILL')
    rmSync(site.dataOfHub(hub), { recursive: true, force: true })
    return start
  }),
  ...OF_APPLICATIONS,
}
