// With `manage_etc_hosts`, cloud-init rewrites /etc/hosts from a template at each boot. This file only reads its settings.

import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { attempt } from '@conclave/host/daemon/entries/agent-entries'
import { readIfPresent } from '../../../systemd/install-unit.ts'

/** The value `localhost` changes only the line of the machine's own name. */
const REWRITES = /^(true|yes|on|1|template)$/i
const TEMPLATES = '/etc/cloud/templates'

/** Returns a warning if the next boot would delete any of these names from /etc/hosts. The paths lie below `root`. */
export async function cloudInitWarning(
  hosts: readonly string[],
  root: string = '/',
): Promise<string | undefined> {
  const read = (path: string): string => attempt(() => readIfPresent(join(root, path)) ?? '', '')
  const list = (folder: string, pattern: RegExp): readonly string[] =>
    attempt(() => readdirSync(join(root, folder)), [])
      .filter(name => pattern.test(name))
      .sort()
      .map(name => `${folder}/${name}`)
  if (!existsSync(join(root, '/etc/cloud')) || existsSync(join(root, '/etc/cloud/cloud-init.disabled')))
    return undefined

  const { parseDocument } = await import('yaml')
  // Syntax errors elsewhere in a file do not hide the setting, because cloud-init's parser accepts more than ours.
  const settingIn = (text: string): string | number | boolean | undefined =>
    attempt(
      () =>
        parseDocument(text.replace(/\r\n?/g, '\n'), { merge: true, logLevel: 'silent' }).toJS()
          .manage_etc_hosts,
      undefined,
    )
  // A later file overrides an earlier file.
  const settings = [
    '/etc/cloud/cloud.cfg',
    ...list('/etc/cloud/cloud.cfg.d', /\.cfg$/),
    ...['vendor2-', 'vendor-', ''].map(source => `/var/lib/cloud/instance/${source}cloud-config.txt`),
  ].map(path => settingIn(read(path)))
  const present = read('/etc/hosts')
  // A provider can turn the setting on without any of these files. The template's comment then gives it away.
  const value = settings.findLast(each => each !== undefined) ?? /^#.*manage_etc_hosts/m.test(present)
  if (!REWRITES.test(String(value))) return undefined

  const kept = list(TEMPLATES, /^hosts\..*tmpl$/).flatMap(path => namesIn(read(path)))
  const lost = [...new Set(hosts)].filter(host => namesIn(present).includes(host) && !kept.includes(host))
  if (lost.length === 0) return undefined
  const template =
    /\/etc\/cloud\/templates\/hosts\.\w+\.tmpl/.exec(present)?.[0] ?? `${TEMPLATES}/hosts.debian.tmpl`
  return `cloud-init rewrites /etc/hosts at each boot, which will delete ${lost.join(', ')}: make your changes to /etc/hosts in ${template} too`
}

/** Skips the lines of loopback addresses, because no peer needs them. */
function namesIn(hostsFile: string): readonly string[] {
  return hostsFile.split('\n').flatMap(line => {
    const [address = '', ...names] = line.replace(/#.*/, '').trim().toLowerCase().split(/\s+/)
    return /^(127\.|::1$)/.test(address) ? [] : names
  })
}
