import { UsageError } from '@conclave/core'
import { isEcosystemFile } from './ecosystem-name.ts'

/** What to do instead of pm2's commands. `NAME` stands for the word after the command. */
const ANSWERS: readonly (readonly [commands: readonly string[], answer: string])[] = [
  [['list', 'ls', 'l', 'ps', 'show', 'describe', 'info'], "'conclave status' lists the programs"],
  [['jlist', 'prettylist'], "'conclave top programs --json' lists the programs"],
  [['monit', 'dash'], "use 'conclave top' or 'conclave dashboard'"],
  [
    ['reload', 'startOrReload', 'startOrRestart'],
    "'conclave restart --name NAME' replaces the replicas one at a time, and 'conclave restart FILE' applies a whole ecosystem file",
  ],
  [
    ['delete', 'del', 'kill'],
    "'conclave stop --name NAME' stops a program, and 'conclave down' ends the agent",
  ],
  [['save', 'startup', 'resurrect'], "'conclave up --systemd' installs a systemd unit, which starts at boot"],
  [['flush'], 'the log of a detached agent is rotated automatically'],
  [['deploy'], "copy the files to each host, and then run 'conclave restart --name NAME'"],
]

/** Throws `UsageError` for a command line that pm2 would understand, and that has never been valid here. */
export function answerPm2Guess([command = '', first = '', ...rest]: readonly string[]): void {
  const isName = /^[a-z][\w-]*$/i.test(first) && first !== 'all'
  const name = isName ? first : 'NAME'
  const answer = ANSWERS.find(([commands]) => commands.includes(command))?.[1]
  if (answer !== undefined)
    throw new UsageError(`unknown command '${command}': ${answer.replaceAll('NAME', name)}`)
  if (command === 'restart' && [first, ...rest].includes('--update-env'))
    throw new UsageError(
      "'restart' always rereads the ecosystem file, and 'conclave restart FILE' also uses the variables of your shell",
    )
  if (command === 'start' && /^[^-].*[./\\]/.test(first)) {
    const form = isEcosystemFile(first) ? [first, ...rest].join(' ') : `--name app -n 1 -- node ${first}`
    throw new UsageError(
      `'start' runs a stopped program again; for a new one, write 'conclave up --detach ${form}'`,
    )
  }
  if (command !== 'scale') return
  const words = [first, ...rest]
  const isCount = (word: string, index: number): boolean =>
    /^[+-]?\d+$/.test(word) && !/^-[a-z-]/.test(words[index - 1] ?? '')
  const count = words.find(isCount)
  const named = words.includes('--name') ? words[words.indexOf('--name') + 1] : undefined
  if (count === '0')
    throw new UsageError(
      `a program needs at least 1 replica; to stop it, write 'conclave stop --name ${named ?? name}'`,
    )
  if (isName && first !== 'max' && count !== undefined)
    throw new UsageError(`write 'conclave scale --name ${name} ${count}'`)
}
