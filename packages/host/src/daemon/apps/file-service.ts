// Serves one `restart` command on this host. `file-session.ts` has the protocol.

import { messageOf, UsageError } from '@conclave/core'
import type { FileService, Outcome } from '../control/file-session.ts'
import {
  callerVariablesOf,
  changedVariables,
  describeDifference,
  type Variables,
} from '../plan/caller-variables.ts'
import type { PlannedApp } from '../plan/planned-app.ts'
import { publicPortOf, type FileChanges } from '../plan/file-changes.ts'
import type { FileApps } from './file-apps.ts'
import { describeRemoved, outcomeOf } from './file-outcome.ts'

/** `closed` aborts when the caller has gone. */
export function fileServiceOf(apps: FileApps, closed: AbortSignal): FileService {
  const { file, environment: ownEnvironment } = apps.parts.source
  const layOver = (given: Variables): Variables => ({
    ...apps.variables,
    ...callerVariablesOf(given, apps.apps),
  })
  const appsWith = (variables: Variables): Promise<readonly PlannedApp[]> =>
    apps.parts.read(variables).then(
      ecosystem => ecosystem.apps,
      () => [],
    )
  const caller = apps.admit(closed)
  const take = async (type: 'start' | 'finish' | 'rollBack'): Promise<Outcome> =>
    outcomeOf((await apps.call({ type, caller })).report)
  let staged: Variables | undefined
  const unstage = (): void => {
    if (apps.staged === staged) apps.staged = undefined
  }
  closed.addEventListener('abort', unstage)
  return {
    async compare({ name, variables }) {
      const changed = changedVariables(layOver(variables), { ...process.env, ...apps.variables })
      if (Object.keys(changed).length === 0) return []
      const both = await Promise.all([apps.variables, layOver(variables)].map(appsWith))
      const [own, callers] = both.map(list => list.filter(app => app.name === name))
      const difference = callers!.length === 0 ? undefined : describeDifference(own!, callers!)
      if (difference === undefined) return []
      return [
        `this restart ignores your shell's variables, which would change ${difference}; '${apps.command}' applies them`,
      ]
    },

    async plan({ variables: given, prunes, environment = ownEnvironment }) {
      if (environment !== ownEnvironment)
        throw new UsageError(
          `the agent of ${file} runs ${ownEnvironment === undefined ? 'without --env' : `with --env ${ownEnvironment}`}; another --env needs 'conclave down' and 'conclave up'`,
        )
      const afterReboot = await apps.parts.read({}).catch(() => undefined)
      // The agent keeps no variable that it has anyway, because that variable would hide a later edit of a .env file.
      const variables = changedVariables(layOver(given), afterReboot?.variables ?? process.env)
      const present =
        (Object.keys(variables).length === 0 && afterReboot) || (await apps.parts.read(variables))
      await apps.check(present)
      if (closed.aborted) throw new Error(messageOf(closed.reason))
      const { changes } = await apps.call({ type: 'plan', caller, edit: apps.editOf(present, prunes) })
      apps.staged = staged = variables
      const forgotten = describeDifference(afterReboot?.apps ?? [], present.apps)
      const reboot = `a reboot or a new agent forgets the variables of your shell, which set ${forgotten}; keep them in an --env-file, or in the unit's file of variables`
      return {
        apps: present.apps.map(app => ({
          name: app.name,
          instances: app.settings.nodes,
          isKept: changes.kept.includes(app),
        })),
        removed: changes.removed.map(({ name }) => name),
        canRollBack: true,
        warnings: [
          ...present.warnings.filter(warning => !apps.parts.warnings.includes(warning)),
          ...(forgotten === undefined ? [] : [reboot]),
          ...describeStops(changes, prunes, apps),
        ],
      }
    },

    start: () => take('start'),

    async finish() {
      apps.variables = staged ?? apps.variables
      const outcome = await take('finish').finally(unstage)
      const unreachable = apps.runs.flatMap(run => run.unreachable ?? [])
      return { ...outcome, warnings: [...outcome.warnings, ...unreachable] }
    },

    rollBack: () => take('rollBack'),
  }
}

/** Names the apps that have left the file, and the ports that will close. */
function describeStops(
  { replaced, removed }: FileChanges,
  prunes: boolean,
  { apps, command }: FileApps,
): readonly string[] {
  const closing = (name: string): string => {
    const port = publicPortOf(apps.find(app => app.name === name)!)
    return port === undefined ? '' : `, which closes port ${port}`
  }
  return [
    ...replaced.map(
      ({ name }) =>
        `the changed ports of ${name} need a new agent, so its replicas stop first${closing(name)}`,
    ),
    ...removed.flatMap(({ name }) => {
      if (!prunes) return describeRemoved(name, command)
      return closing(name) === '' ? [] : `${name} will end${closing(name)}`
    }),
  ]
}
