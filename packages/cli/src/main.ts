import { report } from './terminal/report.ts'
import { commandsBelow, makeProgram } from './program.ts'
import { checkArguments } from './input/check-arguments.ts'
import { answerPm2Guess } from './input/pm2-guesses.ts'
import { findLastGoodFolder } from './input/start-folder.ts'
import { unquoteVariables } from './input/variables.ts'

/** The command line. Resolves to the exit code; every error has been reported by then. */
export async function main(argv: readonly string[]): Promise<number> {
  const program = makeProgram()
  try {
    checkArguments(argv.slice(2))
    answerPm2Guess(argv.slice(2))
    unquoteVariables([program, ...commandsBelow(program)])
    program.hook('preSubcommand', (_, command) =>
      command.name() === 'up' ? findLastGoodFolder(argv.slice(2)) : undefined,
    )
    await program.parseAsync(argv)
    return 0
  } catch (error) {
    return report(error, program.opts<{ verbose?: boolean }>().verbose === true)
  }
}
