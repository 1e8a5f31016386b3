import { forOneLine, forShell } from '@conclave/core'
import { childPath } from '@conclave/protocol'
import { Argument, Command, Option } from 'commander'
import { completionScripts, type Shell } from './scripts.ts'
import { wantedIn, type Wanted } from './wanted.ts'
import { addConnectionOptions, connectionOf, type ConnectionValues } from '../../input/connection-options.ts'
import { print } from '../../terminal/line-writer.ts'
import { bashReplacement, splitBashLine } from './bash-words.ts'

/** A short timeout, because the user is waiting at the prompt. */
const PATIENCE_MS = 1_500

/** Shells ask for confirmation before they show a longer list. */
const MAX_OFFERED = 200

/** `conclave completion`: the tab key completes commands, options and names. */
export function completionCommand(): Command {
  return new Command('completion')
    .description('print a completion script for bash, zsh or fish')
    .addArgument(new Argument('<shell>').choices(Object.keys(completionScripts)))
    .addHelpText(
      'after',
      `
Add one of these lines to your shell's startup file:
  bash, ~/.bashrc:                   source <(conclave completion bash)
  zsh, ~/.zshrc, after compinit:     source <(conclave completion zsh)
  fish, ~/.config/fish/config.fish:  conclave completion fish | source

Example:
  $ conclave completion bash > ~/.local/share/bash-completion/completions/conclave`,
    )
    .action((shell: Shell) => print(completionScripts[shell]))
}

/** `conclave complete`: prints the candidates for the scripts of `conclave completion`. */
export function completeCommand(): Command {
  // Commander reads environment variables only for the command that runs, so this command needs the options too.
  return addConnectionOptions(new Command('complete'))
    .description('print what can stand at the end of a command line')
    .addOption(new Option('--shell <shell>', 'the shell that asks').choices(Object.keys(completionScripts)))
    .argument(
      '[word...]',
      'the words after conclave, the last one incomplete; for bash, the line and the end that it will replace',
    )
    .action(complete)
}

async function complete(
  args: readonly string[],
  { shell, ...environment }: ConnectionValues & { readonly shell?: Shell },
  command: Command,
): Promise<void> {
  const [line = '', replaced = ''] = args
  const words = shell === 'bash' ? splitBashLine(line).words.slice(1) : args
  const wanted = wantedIn(command.parent!, words)
  const current = words.at(-1) ?? ''
  const found = wanted.kind === 'words' ? wanted.words : await namesOnServers(wanted, words, environment)
  const offered = found
    // A shell lists the candidates on the terminal as they are.
    .filter(each => each.startsWith(current) && forOneLine(each) === each)
    // Users may have saved a script that names no shell. Its bash would expand the candidates.
    .filter(each => shell !== undefined || forShell(each) === each)
    .toSorted()
    .slice(0, MAX_OFFERED)
    .map(each => (shell === 'bash' ? bashReplacement(each, line, replaced) : each))
  if (offered.length > 0) await print(offered.join('\n'))
}

/** Names of clusters, jobs, queues or znodes. There are none if the servers do not answer soon. */
async function namesOnServers(
  { kind, command }: Exclude<Wanted, { kind: 'words' }>,
  words: readonly string[],
  environment: ConnectionValues,
): Promise<readonly string[]> {
  if (kind === 'files') return []
  const { connectCluster, resolveTarget, ZooKeeper } = await import('@conclave/host/connect/connect')
  const { checkServerRuns } = await import('../../connecting/existing-cluster.ts')
  const { clusterNames } = await import('@conclave/cluster')
  try {
    // Earlier words can name the servers and the cluster. Skip a trailing option that still lacks its value.
    const earlier = words.slice(0, words.at(-2)?.startsWith('-') === true ? -2 : -1)
    for (let each = command; each.parent !== null; each = each.parent) {
      each.parseOptions(earlier.slice(earlier.indexOf(each.name()) + 1))
    }
    const options = command.optsWithGlobals<ConnectionValues & { cluster?: string }>()
    const { connect, ...connection } = connectionOf({ ...environment, ...options })
    const target = resolveTarget(connect)
    await checkServerRuns(target)
    const signal = AbortSignal.timeout(PATIENCE_MS)
    if (kind === 'queues') {
      await using cluster = await connectCluster({
        ...connection,
        connect: target,
        cluster: options.cluster,
        signal,
      })
      return (await cluster.queues.list({ signal })).map(({ name }) => name)
    }
    await using zk = await ZooKeeper.connect(target, { ...connection, signal })
    if (kind === 'clusters') return await clusterNames(zk)
    const current = words.at(-1) ?? ''
    const parent =
      kind === 'jobs'
        ? `/conclave/${options.cluster ?? 'default'}/jobs`
        : current.slice(0, current.lastIndexOf('/')) || '/'
    const { children } = await zk.getChildren(parent, { signal })
    return kind === 'jobs' ? children : children.map(name => childPath(parent, name))
  } catch {
    // An error message in the middle of the command line would help nobody.
    return []
  }
}
