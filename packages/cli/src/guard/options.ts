import { Argument, Option, type Command } from 'commander'
import { addConnectionOptions, type ConnectionValues } from '../input/connection-options.ts'
import { checkOwnPath } from '../input/znode-path.ts'
import { duration } from '../input/quantities.ts'
import { DEFAULT_CHILDREN_DELAY_MS } from './orderly-stop.ts'

// Options shared by the commands that run a program.

export interface ProgramValues extends ConnectionValues {
  readonly killAfter?: number
  readonly stopChildrenAfter?: number
}

/** Adds the program as the last argument, and the options for its session and its end. */
export function addProgramOptions(command: Command): Command {
  return addConnectionOptions(command)
    .addArgument(new Argument('<program...>', 'the program and its arguments, after --'))
    .addOption(
      new Option(
        '--kill-after <duration>',
        'the time between SIGTERM and SIGKILL when the program loses its lock or leadership (default: a tenth of the session timeout)',
      ).argParser(duration),
    )
    .addOption(stopChildrenOption())
}

export function stopChildrenOption(): Option {
  return new Option(
    '--stop-children-after <duration>',
    `how long to wait after SIGTERM before also signalling the program's child processes, or 'never' (default: ${DEFAULT_CHILDREN_DELAY_MS / 1_000}s)`,
  ).argParser(text => (text === 'never' ? Infinity : duration(text)))
}

/** The argument for the znode that all contenders name. */
export function pathArgument(description: string): Argument {
  return new Argument('<path>', description).argParser(checkOwnPath)
}

export const ENVIRONMENT_HELP = `
The program receives its fencing token in CONCLAVE_FENCING_TOKEN. The token is a number that increases with each new holder.`
