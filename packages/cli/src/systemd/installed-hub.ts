import { existsSync } from 'node:fs'

/**
 * Returns what to type on a machine where `hub init --systemd` or `hub join --systemd` has installed a hub. That machine
 * stores only the hashes of the URLs' secrets, so no command can find a URL by itself.
 */
export function describeInstalledHub(): string | undefined {
  if (!existsSync('/etc/conclave-hub.env')) return undefined
  return (
    `this machine has a hub, so add --connect "$CONCLAVE_OPERATOR", with the operator URL that 'conclave hub init' printed. ` +
    "If you have lost that URL, root gets a new one with 'conclave hub secrets add NAME --scope operate --data /var/lib/conclave/data'"
  )
}
