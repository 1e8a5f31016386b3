import type { HubsHealth } from '@conclave/cluster'

/** Whether these are three hubs with `--peers`. Hubs on an existing ensemble do not report `survivesLoss`. */
export function arePeers(hubs: HubsHealth | undefined): boolean {
  return hubs?.survivesLoss !== undefined && hubs.members.length > 1
}
