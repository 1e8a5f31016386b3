// Describes each command from the definitions that `--help` uses.

import { Help } from 'commander'
import { fullNameOf, makeProgram } from '../../packages/cli/dist/program.js'
import { table } from './table.mjs'

const CONNECTION_FLAGS = ['--connect', '--session-timeout', '--client-config']

/** Returns the text of docs/reference/commands.md. */
export function commandsPage() {
  const program = makeProgram()
  const commands = visibleBelow(program)
  const status = commands.find(command => command.name() === 'status' && command.parent === program)
  const shared = status.options.filter(({ long }) => CONNECTION_FLAGS.includes(long))
  const overview = commands
    .filter(({ parent }) => parent === program)
    .map(command => [
      `[\`${command.name()}\`](#${fullNameOf(command).replaceAll(' ', '-')})`,
      prose(command.summary() || command.description()),
    ])
  return [
    '# Commands',
    '`conclave COMMAND --help` prints the same text. The [README of the package](../../packages/conclave/README.md#all-commands) has the exit codes.',
    table(['command', 'what it does'], overview),
    '## Options of all commands',
    optionsTable(program.options),
    '## Connection options',
    optionsTable(shared),
    ...commands.flatMap(command => sectionOf(command, shared)),
  ].join('\n\n')
}

function visibleBelow(parent) {
  const visible = parent.createHelp().visibleCommands(parent)
  return parent.commands
    .filter(command => visible.includes(command))
    .flatMap(command => [command, ...visibleBelow(command)])
}

function sectionOf(command, shared) {
  const help = command.createHelp()
  const isShared = option =>
    shared.some(({ flags, description }) => flags === option.flags && description === option.description)
  const options = command.options.filter(option => !option.hidden && !isShared(option))
  const args = help
    .visibleArguments(command)
    .map(each => [`\`${each.name()}\``, prose(help.argumentDescription(each))])
  const notes = notesOf(command)
  return [
    `${command.parent.parent === null ? '##' : '###'} ${fullNameOf(command)}`,
    `\`${help.commandUsage(command)}\`: ${prose(command.description())}`,
    ...(args.length > 0 ? [table(['argument', 'meaning'], args)] : []),
    ...(options.length > 0 ? [optionsTable(options)] : []),
    ...(command.options.some(isShared) ? ['It takes the [connection options](#connection-options).'] : []),
    ...(notes === '' ? [] : [`\`\`\`text\n${notes}\n\`\`\``]),
  ]
}

/** Returns what the help prints below the options, such as examples. */
function notesOf(command) {
  let text = ''
  command.emit('afterHelp', { error: false, command, write: part => (text += part) })
  return text.replace(/^\n+/, '').trimEnd()
}

function optionsTable(options) {
  const help = new Help()
  return table(
    ['option', 'meaning'],
    options.map(option => [`\`${option.flags}\``, prose(help.optionDescription(option))]),
  )
}

/** Help is plain text, in which Markdown's characters mean themselves. */
function prose(text) {
  return text.replaceAll(/[\\*_<[]/g, '\\$&').replaceAll(/\s*\n\s*/g, ' ')
}
