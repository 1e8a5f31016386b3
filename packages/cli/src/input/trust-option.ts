import { Option } from 'commander'

export type DashboardTrust = 'owner' | 'nobody'

export function dashboardTrustOption(): Option {
  return new Option(
    '--dashboard-trust <whom>',
    'who can connect without a token on the loopback address; owner means this user and root (default: owner)',
  ).choices(['owner', 'nobody'] satisfies DashboardTrust[])
}
