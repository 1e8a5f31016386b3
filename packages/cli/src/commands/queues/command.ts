import { Command } from 'commander'
import { actionCommand, changeCommand, clearCommand } from './actions.ts'
import { addCommand } from './add.ts'
import { configureCommand, pauseCommand } from './configure.ts'
import { endWaitsCommand } from './end-waits.ts'
import { errorsCommand } from './errors.ts'
import { eventsCommand } from './events.ts'
import { failuresCommand } from './failures.ts'
import { inputCommand } from './input.ts'
import { listCommand, showCommand } from './list.ts'
import { logsCommand } from './logs.ts'
import { resultCommand } from './result.ts'
import { sendCommand, taskCommand } from './task.ts'
import { deadCommand, findCommand, tasksCommand } from './tasks.ts'

/** `conclave queues`: the durable queues of a cluster. */
export function queuesCommand(): Command {
  const groups = {
    'Queues:': [
      listCommand(),
      showCommand(),
      configureCommand(),
      pauseCommand('pause'),
      pauseCommand('resume'),
      endWaitsCommand(),
      clearCommand('empty'),
      clearCommand('remove'),
    ],
    'Tasks:': [
      addCommand(),
      tasksCommand(),
      findCommand(),
      eventsCommand(),
      taskCommand(),
      logsCommand(),
      inputCommand(),
      resultCommand(),
      sendCommand(),
      changeCommand(),
      actionCommand('run-now'),
      actionCommand('cancel'),
      actionCommand('remove-task'),
    ],
    'Failures:': [
      failuresCommand(),
      errorsCommand(),
      deadCommand(),
      actionCommand('retry'),
      actionCommand('discard'),
    ],
  }
  const command = new Command('queues').description(
    'add tasks to queues, inspect them, and retry dead letters',
  )
  for (const [group, parts] of Object.entries(groups))
    for (const part of parts) command.addCommand(part.helpGroup(group))
  return command.addHelpText(
    'after',
    `
Examples:
  $ conclave queues add webhooks deliver --input '{"url": "https://example.com"}' --wait
  $ conclave queues list
  $ conclave queues dead webhooks
  $ conclave queues retry --all webhooks`,
  )
}
