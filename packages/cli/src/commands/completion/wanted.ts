import type { Command, Option } from 'commander'

/** The kind of word that is expected at the cursor. With `files`, the shell completes file names itself. */
export type Wanted =
  | { readonly kind: 'words'; readonly words: readonly string[] }
  | { readonly kind: 'clusters' | 'jobs' | 'queues' | 'znodes' | 'files'; readonly command: Command }

/** Finds out what a command line wants next. The last word is the one at the cursor, and may be empty. */
export function wantedIn(program: Command, words: readonly string[]): Wanted {
  let command = program
  let pending: Option | undefined
  let position = 0
  for (const word of words.slice(0, -1)) {
    if (pending !== undefined) pending = undefined
    // What follows belongs to another program.
    else if (word === '--') return { kind: 'files', command }
    else if (word.startsWith('-')) pending = optionOf(command, word)
    else {
      const part = command.commands.find(each => each.name() === word)
      if (part === undefined) position++
      else command = part
    }
  }
  const current = words.at(-1) ?? ''
  if (pending !== undefined) return valueOf(pending, command)
  if (current.startsWith('-')) return { kind: 'words', words: flagsOf(command) }
  // `locks` takes a subcommand or a path.
  const isPath = command.registeredArguments[0]?.name() === 'path' && current.startsWith('/')
  if (command.commands.length > 0 && position === 0 && !isPath) {
    return { kind: 'words', words: command.commands.map(each => each.name()) }
  }
  const argument = command.registeredArguments[position]
  if (argument?.argChoices !== undefined) return { kind: 'words', words: argument.argChoices }
  const name = argument?.name()
  if (name === 'job') return { kind: 'jobs', command }
  if (name === 'queue') return { kind: 'queues', command }
  return { kind: name === 'path' && current.startsWith('/') ? 'znodes' : 'files', command }
}

/** Returns the option if a value must follow the word. */
function optionOf(command: Command, word: string): Option | undefined {
  const option = command.options.find(({ short, long }) => word === short || word === long)
  return option?.required === true ? option : undefined
}

function valueOf({ long, flags, argChoices }: Option, command: Command): Wanted {
  if (argChoices !== undefined) return { kind: 'words', words: argChoices }
  if (flags.endsWith('<queue>')) return { kind: 'queues', command }
  return { kind: long === '--cluster' ? 'clusters' : 'files', command }
}

function flagsOf(command: Command): readonly string[] {
  const flags = command.options.map(({ short, long }) => long ?? short!)
  return command.parent === null ? [...flags, '--help'] : [...flags, '--verbose', '--help']
}
