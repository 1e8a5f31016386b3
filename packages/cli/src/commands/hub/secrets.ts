import { Command, Option } from 'commander'
import { formatHubUrl, HUB_SCOPES, type HubGrant, type HubScope } from '@conclave/client'
import { UsageError } from '@conclave/core'
import { repeatable } from '../../input/options.ts'
import { print } from '../../terminal/line-writer.ts'
import { say } from '../../terminal/output.ts'
import { printRows } from '../../terminal/print-rows.ts'
import type { Column } from '../../terminal/table.ts'
import { accessCommand, withAccess } from './with-access.ts'

interface AddValues {
  readonly scope: HubScope
  readonly queue: readonly string[]
}

const COLUMNS: readonly Column<HubGrant>[] = [
  { title: 'name', text: ({ name }) => name },
  { title: 'scope', text: ({ scope }) => scope },
  { title: 'queues', text: ({ queues = [] }) => queues.join(', ') },
]

export function hubSecretsCommand(): Command {
  return new Command('secrets')
    .description("add, list and revoke a hub's secrets, even while it is running")
    .addCommand(
      accessCommand('add')
        .argument('<name>', 'a name for the secret, which appears in the audit log')
        .description('create a secret and print its URL')
        .addOption(
          new Option('--scope <scope>', 'what the secret allows').choices(HUB_SCOPES).default('work'),
        )
        .addOption(
          repeatable('--queue <name>', "a queue that the 'add' scope may add tasks to").default([], 'none'),
        )
        .action(add),
    )
    .addCommand(accessCommand('list').description("list the secrets' names and scopes").action(list))
    .addCommand(
      accessCommand('revoke')
        .argument('<name>', 'the secret name')
        .description('revoke a secret and close its connections')
        .action(revoke),
    )
    .addHelpText(
      'after',
      `
Scopes: add (only adds tasks to its queues), figures (only reads metrics), read, work (everything an application needs), operate.

Example:
  $ conclave hub secrets add ops --scope operate --data ./data`,
    )
}

function add(name: string, { scope, queue }: AddValues, command: Command): Promise<void> {
  if ((scope === 'add') !== queue.length > 0)
    throw new UsageError("the scope 'add' needs --queue, and the other scopes take none")
  return withAccess(command, async ({ hub, endpoints, change }) => {
    const secret = hub.newSecret()
    const grant = { name, scope, queues: scope === 'add' ? queue : undefined }
    const record = await change('hub.addSecret', name, present => hub.addSecret(present, grant, secret))
    await print(formatHubUrl({ endpoints, name, secret, pins: hub.pinsOf(record) }))
    say(`The hub keeps only the hash of the secret '${name}', so store this URL now.`)
  })
}

function list(_values: object, command: Command): Promise<void> {
  return withAccess(command, ({ record }) =>
    printRows(COLUMNS, record.secrets, { whenEmpty: 'The hub has no secrets.' }),
  )
}

function revoke(name: string, _values: object, command: Command): Promise<void> {
  return withAccess(command, async ({ hub, change }) => {
    await change('hub.revokeSecret', name, record => hub.revokeSecret(record, name))
    say(`The secret '${name}' is revoked, and its connections end.`)
  })
}
