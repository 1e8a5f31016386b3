import { ConclaveError } from '@conclave/core'
import type { MissedMessages, TopicInfo, TopicLag } from '@conclave/recipes'
import { Command } from 'commander'
import { auditChange } from '../../connecting/audit-change.ts'
import { withServers } from '../../connecting/with-servers.ts'
import { addConnectionOptions, type ConnectionValues } from '../../input/connection-options.ts'
import { parseJsonArgument } from '../../input/json-option.ts'
import { aborted, interruptSignal } from '../../interrupt.ts'
import { LineWriter } from '../../terminal/line-writer.ts'
import { jsonLine, say } from '../../terminal/output.ts'
import { printRows } from '../../terminal/print-rows.ts'
import type { Column } from '../../terminal/table.ts'

interface TopicValues extends ConnectionValues {
  readonly json?: true
}

const COLUMNS: readonly Column<TopicInfo & TopicLag>[] = [
  { title: 'TOPIC', text: ({ name }) => name },
  ...(['subscribers', 'published', 'delivered', 'missed', 'bytes'] as const).map(
    (field): Column<TopicInfo> => ({
      title: field.toUpperCase(),
      isNumber: true,
      text: topic => topic[field].toLocaleString('en'),
    }),
  ),
  {
    title: 'LAG',
    isNumber: true,
    text: ({ lagMs }) => (lagMs === 0 ? '-' : `${Math.ceil(lagMs / 1_000)} s`),
  },
  { title: 'STUCK', isNumber: true, text: ({ stuck }) => String(stuck) },
]

const GAPS: Readonly<Record<MissedMessages['reason'], string>> = {
  behind: 'this command fell behind',
  reset: 'the topic was removed or replaced',
  invalid: 'a stored batch is damaged',
}

/** `conclave topics`: broadcast from the command line. */
export function topicsCommand(): Command {
  const named = (verb: string): Command =>
    addConnectionOptions(new Command(verb).argument('<name>', 'the name of the topic'))
  return new Command('topics')
    .description('list topics, publish messages and follow them')
    .addCommand(
      addConnectionOptions(new Command('list'))
        .description('list the topics, with their subscribers, message counts and lag')
        .option('--json', 'print JSON')
        .action(list),
      { isDefault: true },
    )
    .addCommand(
      named('publish')
        .argument('<message>', 'the message, as JSON')
        .description('publish one message')
        .action(publish),
    )
    .addCommand(
      named('follow')
        .description('print each new message as a line of JSON, until Ctrl-C')
        .option('--json', 'wrap each message in an object, and print gaps as objects too')
        .action(follow),
    )
    .addCommand(named('remove').description('remove a topic and its messages').action(remove))
    .addHelpText(
      'after',
      `\nExamples:\n  $ conclave topics follow products\n  $ conclave topics publish products '{"id":"tea"}'`,
    )
}

async function list(options: TopicValues, command: Command): Promise<void> {
  const { listTopics, readTopicLag } = await import('@conclave/recipes')
  await withServers(options, command, async zk => {
    const rows = (await listTopics(zk)).map(async topic => ({
      ...topic,
      ...(await readTopicLag(zk, topic.name)),
    }))
    return printRows(COLUMNS, await Promise.all(rows), { ...options, whenEmpty: 'There is no topic.' })
  })
}

async function publish(name: string, text: string, options: TopicValues, command: Command): Promise<void> {
  const { Topic } = await import('@conclave/recipes')
  const message = parseJsonArgument(text, 'the message')
  await withServers(options, command, zk =>
    new Topic(zk, name).publish(message, { signal: interruptSignal() }),
  )
}

async function follow(name: string, options: TopicValues, command: Command): Promise<void> {
  const { Topic } = await import('@conclave/recipes')
  await withServers(options, command, async zk => {
    const output = await LineWriter.open(undefined)
    const signal = AbortSignal.any([interruptSignal(), output.failed])
    // Awaiting each write applies back-pressure, so a stalled pipe causes a reported gap instead of a growing buffer.
    await new Topic(zk, name).subscribe(
      message => output.write(jsonLine(options.json ? { message } : message)),
      {
        signal,
        onMissed: ({ reason }) =>
          options.json
            ? output.write(jsonLine({ missed: reason }))
            : say(`Messages are missing here, because ${GAPS[reason]}.`),
        onLive: isLive =>
          say(isLive ? `Following ${name} again.` : `${name} is interrupted; trying to catch up.`),
      },
    )
    say(`Following ${name}. Ctrl-C ends this.`)
    await aborted(signal)
    await output.end()
  })
}

async function remove(name: string, options: TopicValues, command: Command): Promise<void> {
  const { removeTopic, TOPICS_ROOT } = await import('@conclave/recipes')
  await withServers(options, command, async zk => {
    if (!(await removeTopic(zk, name)))
      throw new ConclaveError(`there is no topic '${name}': 'conclave topics' lists all`, {
        code: 'NO_TOPIC',
      })
    await auditChange(zk, 'topic.remove', `${TOPICS_ROOT}/${name}`)
    say(`${name} is removed. A program that still uses it will create it again.`)
  })
}
