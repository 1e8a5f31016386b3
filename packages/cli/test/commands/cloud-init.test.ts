import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { temporaryFolder } from '@conclave/testing'
import { expect, test } from 'vitest'
import { cloudInitWarning } from '../../src/commands/hub/install/cloud-init.ts'

const MAIN = '/etc/cloud/cloud.cfg'
const DROP_IN = '/etc/cloud/cloud.cfg.d/99-own.cfg'
const USER_DATA = '/var/lib/cloud/instance/cloud-config.txt'
const TEMPLATE = '/etc/cloud/templates/hosts.debian.tmpl'
const NAMES = '127.0.1.1 host-1\n10.9.0.2 HOST-2\n10.9.0.3\tdb host-3 # host-1\n'
const MARKED = `# See manage_etc_hosts and /etc/cloud/templates/hosts.redhat.tmpl\n${NAMES}`
const set = (value: string): string => `manage_etc_hosts: ${value}\n`
const BOTH = `delete host-2, host-3: make your changes to /etc/hosts in ${TEMPLATE} too`

test.each<[string, Record<string, string>, string?]>([
  ['no cloud-init', { '/etc/hosts': MARKED }],
  ['its default', { [MAIN]: `# ${set('true')}` }],
  ['true', { [MAIN]: set('True') }, BOTH],
  ['template', { [DROP_IN]: set('"template"') }, BOTH],
  ['a number', { [MAIN]: set('1') }, BOTH],
  ['a byte order mark', { [DROP_IN]: `\uFEFF${set('true')}` }, BOTH],
  ['JSON', { [DROP_IN]: '{ "manage_etc_hosts": true }' }, BOTH],
  ['an indented file', { [DROP_IN]: `#cloud-config\r\n  ${set('yes')}` }, BOTH],
  ['the value below a comment', { [DROP_IN]: set('# for the hubs\n  true') }, BOTH],
  ['a repeated key', { [MAIN]: set('false') + set('true') }, BOTH],
  ['a syntax error elsewhere', { [MAIN]: `${set('true')}users: [a\n` }, BOTH],
  ['the key inside a text', { [MAIN]: `final_message: |\n  ${set('true')}` }],
  ['localhost', { [MAIN]: set('localhost') }],
  ['a drop-in that turns it off', { [MAIN]: set('true'), [DROP_IN]: set('false'), '/etc/hosts': MARKED }],
  ['user data that override a drop-in', { [DROP_IN]: set('false'), [USER_DATA]: set('true') }, BOTH],
  ['only the comment in /etc/hosts', { [MAIN]: '', '/etc/hosts': MARKED }, 'hosts.redhat.tmpl'],
  ['a disabled cloud-init', { [MAIN]: set('true'), '/etc/cloud/cloud-init.disabled': '' }],
  ['names in DNS', { [MAIN]: set('true'), '/etc/hosts': '127.0.1.1 host-1\n' }],
  ['one name in the template', { [MAIN]: set('true'), [TEMPLATE]: '10.9.0.2 host-2\n' }, 'delete host-3:'],
  ['all names in the template', { [MAIN]: set('true'), [TEMPLATE]: NAMES }],
])('cloud-init - the warning with %s', async (_, files, expected) => {
  await using root = temporaryFolder()
  for (const [path, text] of Object.entries({ '/etc/hosts': NAMES, ...files })) {
    mkdirSync(dirname(join(root.path, path)), { recursive: true })
    writeFileSync(join(root.path, path), text)
  }
  expect(await cloudInitWarning(['host-1', 'host-2', 'host-3'], root.path)).toEqual(
    expected && expect.stringContaining(expected),
  )
})
