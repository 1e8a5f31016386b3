import { randomBytes } from 'node:crypto'
import {
  hashOfToken,
  readTokenFile,
  TOKEN_SCOPES,
  UsageError,
  type Grant,
  type TokenScope,
} from '@conclave/core'
import { Command, Option } from 'commander'
import { repeatable } from '../../input/options.ts'
import { print } from '../../terminal/line-writer.ts'
import { say } from '../../terminal/output.ts'
import { printRows } from '../../terminal/print-rows.ts'
import type { Column } from '../../terminal/table.ts'
import { changeTokens } from './change-tokens.ts'

interface FileValues {
  readonly file: string
}

interface AddValues extends FileValues {
  readonly scope: TokenScope
  readonly queue: readonly string[]
}

const COLUMNS: readonly Column<Grant>[] = [
  { title: 'name', text: ({ name }) => name },
  { title: 'scope', text: ({ scope }) => scope },
  { title: 'queues', text: ({ queues = [] }) => queues.join(', ') },
]

/** `conclave tokens`: the file that `--tokens` of the dashboard and of the registry reads. */
export function tokensCommand(): Command {
  const onFile = (name: string): Command =>
    new Command(name).requiredOption('-f, --file <file>', 'the token file')
  return new Command('tokens')
    .description("add, list and revoke access tokens for 'dashboard' and 'services serve'")
    .addCommand(
      onFile('add')
        .argument('<name>', 'a name for the token, which appears in the audit log')
        .description('print a new token, and store its hash')
        .addOption(
          new Option('--scope <scope>', 'what the token allows').choices(TOKEN_SCOPES).makeOptionMandatory(),
        )
        .addOption(
          repeatable('--queue <name>', "a queue that the 'add' scope may add tasks to").default([], 'none'),
        )
        .action(add),
    )
    .addCommand(onFile('list').description("list the tokens' names and scopes").action(list))
    .addCommand(
      onFile('revoke')
        .argument('<name>', 'the token name')
        .description('revoke a token and close its open requests')
        .action(revoke),
    )
    .addHelpText(
      'after',
      `
Scopes: add (only adds tasks to its queues), figures (reads metrics, but no inputs, results, logs or errors), read, operate.

Example:
  $ conclave tokens add shop --scope add --queue mails --file tokens.json`,
    )
}

async function add(name: string, { file, scope, queue }: AddValues): Promise<void> {
  if ((scope === 'add') !== queue.length > 0)
    throw new UsageError("the scope 'add' needs --queue, and the other scopes take none")
  // The prefix lets scanners for secrets find the token, and no program takes it for a flag.
  const token = `conclave_${randomBytes(24).toString('base64url')}`
  changeTokens(file, tokens => {
    if (tokens.some(each => each.name === name))
      throw new UsageError(`${file} has a token '${name}' already: revoke it, or choose another name`)
    return [
      ...tokens,
      { name, scope, queues: scope === 'add' ? queue : undefined, sha256: hashOfToken(token) },
    ]
  })
  await print(token)
  say(`${file} keeps only the hash of the token '${name}', so store the token now.`)
}

function list({ file }: FileValues): Promise<void> {
  return printRows(COLUMNS, readTokenFile(file), { whenEmpty: `${file} has no tokens.` })
}

function revoke(name: string, { file }: FileValues): void {
  // A mistyped path must not look like a file without this token.
  readTokenFile(file)
  changeTokens(file, tokens => {
    if (!tokens.some(each => each.name === name)) throw new UsageError(`${file} has no token '${name}'`)
    return tokens.filter(each => each.name !== name)
  })
  say(`The token '${name}' is revoked. Processes that read ${file} refuse it within a second.`)
}
