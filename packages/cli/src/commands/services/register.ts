import { formatEndpoint, nodeClock, sleep } from '@conclave/core'
import type { InstanceFormat } from '@conclave/discovery'
import { Argument, Command, InvalidArgumentError, Option } from 'commander'
import { parseCheck } from '@conclave/host/base/parse-check'
import { Exit } from '../../exit.ts'
import { cannotStart } from '../../guard/run-program.ts'
import { stopChildrenOption } from '../../guard/options.ts'
import { OrderlyStop } from '../../guard/orderly-stop.ts'
import { isForegroundJob, startProblemOf, startProgram } from '../../guard/start-program.ts'
import { withSession } from '../../guard/with-session.ts'
import { say } from '../../terminal/output.ts'
import { checkName } from '../../input/znode-path.ts'
import { checkOption, repeatable } from '../../input/options.ts'
import { addRegistryOptions, formatOption, type RegistryValues } from './registry.ts'
import { positiveDuration, wholeNumber } from '../../input/quantities.ts'

interface RegisterOptions extends RegistryValues {
  readonly port?: number
  readonly address?: string
  readonly id?: string
  readonly tag: readonly string[]
  readonly zone?: string
  readonly weight?: number
  readonly format: InstanceFormat
  readonly check: readonly string[]
  readonly interval?: number
  readonly stopChildrenAfter?: number
}

/** `conclave services register`: a program that is an instance of a service while it runs and is healthy. */
export function registerCommand(): Command {
  return addRegistryOptions(
    new Command('register')
      .argument('<service>', 'the service name')
      .addArgument(new Argument('<program...>', 'the program and its arguments, after --')),
  )
    .description('run a program, and register it as a service instance while it is healthy')
    .addOption(
      new Option('-p, --port <number>', 'the port that the program listens on').argParser(
        wholeNumber(1, 65_535),
      ),
    )
    .addOption(
      new Option(
        '--address <address>',
        'the address to advertise to clients (default: the local address used to reach the servers)',
      ),
    )
    .addOption(
      new Option('--id <id>', 'an instance ID that is unique within the service (default: random)').argParser(
        checkName,
      ),
    )
    .addOption(repeatable('--tag <tag>', 'a tag that clients can filter instances by').default([], 'none'))
    .option('--zone <zone>', 'where the program runs, such as a data centre')
    .addOption(
      new Option('--weight <number>', "the instance's load-balancing weight (default: 1)").argParser(
        parseWeight,
      ),
    )
    .addOption(formatOption())
    .addOption(checkOption().default([], 'whether the port accepts connections'))
    .addOption(
      new Option('--interval <duration>', 'the health check interval (default: 5s)').argParser(
        positiveDuration,
      ),
    )
    .addOption(stopChildrenOption())
    .addHelpText(
      'after',
      `
The command exits when the program does, with the same exit code. On a stop signal, it deregisters the instance
before it forwards the signal to the program.

Examples:
  $ conclave services register web --port 8080 --check http://127.0.0.1:8080/health -- node server.js
  $ conclave services register db --port 5432 --check 'pg_isready -q' -- postgres -D data`,
    )
    .action(register)
}

function parseWeight(text: string): number {
  const weight = Number(text)
  if (text.trim() !== '' && weight > 0 && weight < Infinity) return weight
  throw new InvalidArgumentError('It must be a number greater than 0.')
}

/** If the program still fails its checks this long after its start, in milliseconds, the user is told. */
const MAX_START_MS = 5_000

/** How long a request to stop waits for the instance's removal from the registry, in milliseconds. */
const MAX_REMOVAL_MS = 1_000

async function register(
  serviceName: string,
  [program = '', ...args]: readonly string[],
  options: RegisterOptions,
  command: Command,
): Promise<void> {
  const { reachableAddress, ServiceRegistry, untilFollowed } = await import('@conclave/discovery')
  const { port, id, tag: tags, zone, weight } = options
  await withSession(options, command, async (zk, signals) => {
    const address = options.address ?? (await reachableAddress(zk))
    const place = port === undefined ? address : formatEndpoint({ host: address, port })
    const checks = options.check.length === 0 && port !== undefined ? [`tcp://${place}`] : options.check
    const health = { check: await Promise.all(checks.map(parseCheck)), intervalMs: options.interval }
    const started = startProgram(program, args, { isForeground: isForegroundJob() })
    const groupId = await started.groupId.catch((error: unknown) => {
      throw cannotStart(program, startProblemOf(error))
    })
    const over = new AbortController()
    const stop = new OrderlyStop(groupId, options.stopChildrenAfter)
    const exitCode = started.exitCode.then(async code => {
      over.abort()
      await stop.onProgramEnded()
      return code
    })
    const registering = new ServiceRegistry(zk, options.path, { format: options.format }).register(
      { serviceName, id, address, port, tags, zone, weight, health },
      { signal: over.signal },
    )
    relaySignals(stop, async () => (await registering).unregister())
    if (signals.stopping.aborted) stop.send('SIGTERM')
    try {
      const registration = await registering
      const tell = (): void => {
        const { isHealthy, problem } = registration.health
        const what = `${serviceName} ${registration.instance.id} at ${place}`
        say(isHealthy ? `${what} is listed.` : `${what} is not listed, because a check fails: ${problem}`)
      }
      // A script that reads "is listed" expects to find the instance.
      registration.on('health', ({ isHealthy }) => {
        if (isHealthy) void untilFollowed(registration).then(() => registration.health.isHealthy && tell())
        else tell()
      })
      if (registration.health.isHealthy) tell()
      else nodeClock.setTimer(MAX_START_MS, () => registration.health.isHealthy || tell(), { unref: true })
    } catch (error) {
      if (!over.signal.aborted) {
        stop.send('SIGTERM')
        await exitCode
        throw error
      }
    }
    // The end of the session removes the instance.
    throw new Exit(await exitCode)
  })
}

/** Passes signals on to the program. Before a request to stop, `leave` removes the instance, so that clients go elsewhere. */
function relaySignals(stop: OrderlyStop, leave: () => Promise<void>): void {
  for (const name of ['SIGTERM', 'SIGINT', 'SIGQUIT'] as const) {
    process.on(name, () => {
      const left = leave().catch(() => {})
      void Promise.race([left, sleep(nodeClock, MAX_REMOVAL_MS)]).then(() => stop.send(name))
    })
  }
  for (const name of ['SIGHUP', 'SIGUSR1', 'SIGUSR2', 'SIGWINCH'] as const) {
    process.on(name, () => stop.send(name))
  }
}
