import type { BakeResult, ClusterView, ServiceShards } from '@conclave/gateway'
import type { ComponentChildren, JSX } from 'preact'
import { useState } from 'preact/hooks'
import { Failure } from '../frame/failure.tsx'
import { binaryBytes, count, number, timeOfDay } from '../frame/format.ts'
import { useConfirmation } from '../frame/use-confirmation.tsx'
import { useMayReadData } from '../live/access.ts'
import { url } from '../live/url.ts'
import { useAction } from '../live/use-action.ts'
import { useRead } from '../live/use-read.ts'
import type { FleetReading } from './fleet.tsx'
import { ReplicaTable } from './replica-table.tsx'
import { replicasOf } from './replicas.ts'
import { RestartDialog } from './restart-dialog.tsx'
import { beforeRestarting, beforeStopping } from './stop-questions.ts'
import { Target } from './target.tsx'
import { TrafficCharts } from './traffic-charts.tsx'

type Program = NonNullable<ClusterView['programs']>[number]

/** The picture of the nodes shows the others. */
export function ownPrograms({ programs = [] }: ClusterView): readonly Program[] {
  return programs.filter(({ isPlainNodes }) => !isPlainNodes)
}

export function programName({ name }: Program): string {
  return name ?? 'unnamed'
}

/** Lists each program with its replicas, its traffic and its actions. */
export function Programs({
  view,
  fleet,
  onWritten,
}: FleetReading & { readonly view: ClusterView }): JSX.Element | null {
  const programs = ownPrograms(view)
  const needsShards = useMayReadData() && programs.length > 0
  const { result } = useRead<{ readonly services: readonly ServiceShards[] }>(
    needsShards ? '/shards' : undefined,
    { everyMs: 5_000 },
  )
  if (programs.length === 0) return null
  return (
    <div class="programs">
      {programs.map(program => (
        <ProgramSection key={program.name ?? ''} program={program}>
          <ReplicaTable
            replicas={replicasOf(program.copies, { view, fleet, shards: result?.services })}
            view={view}
            showsReleases={(program.releases?.length ?? 0) > 1 || program.rollout !== undefined}
            onWritten={onWritten}
          />
        </ProgramSection>
      ))}
    </div>
  )
}

function ProgramSection({
  program,
  children,
}: {
  readonly program: Program
  readonly children: ComponentChildren
}): JSX.Element {
  const { name, target, ready, desired, restarts, memoryBytes, cpu = 0 } = program
  const lastFailure = program.namedFailure ?? program.lastFailure
  const { rollout, bake, traffic, releases = [], isStopped = false } = program
  const { isBusy, failure, act } = useAction()
  const toggle = useAction()
  const { ask, dialog } = useConfirmation()
  const [isAsking, setAsking] = useState(false)
  const [baked, setBaked] = useState<BakeResult>()
  const restart = (bakeTime: string, allowLongPolls: boolean): void => {
    setBaked(undefined)
    const query = new URLSearchParams({
      ...(bakeTime !== '' && { bakeMs: bakeTime }),
      ...(allowLongPolls && { allowLongPolls: 'true' }),
    }).toString()
    act('POST', url`/programs/${name!}/restart` + (query && `?${query}`), { onDone: setBaked })
  }
  return (
    <section aria-label={`Program ${programName(program)}`}>
      <div class="section-head">
        <h2>{name ?? 'Your program'}</h2>
        <span class="note">
          {program.addresses !== undefined && `${program.addresses.slice(0, 3).join(', ')}, `}
          {isStopped ? 'stopped' : `${number(ready)} of ${number(desired)} ready`},{' '}
          {count(restarts, 'restart')}
          {memoryBytes !== undefined && `, ${binaryBytes(memoryBytes)}, ${Math.round(100 * cpu)} % CPU`}
        </span>
      </div>
      {children}
      {rollout !== undefined ? (
        <p class="note">
          The restart has {rollout.phase === 'rollingBack' ? 'rolled back' : 'replaced'}{' '}
          {number(rollout.replaced)} of {count(rollout.total, 'replica')}.
        </p>
      ) : (
        releases.length === 1 && <p class="note">Release: {releases[0]!.label}</p>
      )}
      {bake !== undefined && (
        <p class="note">
          Baking{bake.endsAtMs !== undefined && ` until ${timeOfDay(bake.endsAtMs)}`}: {bake.message}.
        </p>
      )}
      {baked !== undefined && (
        <div role="status">
          <p class="note">The release is committed: {baked.message}.</p>
          {baked.warnings.map(warning => (
            <p key={warning} class="note">
              Warning: {warning}.
            </p>
          ))}
        </div>
      )}
      {program.waiting !== undefined && (
        <p class="note">Waiting for the restart delay: {count(program.waiting, 'replica')}</p>
      )}
      {lastFailure !== undefined && <p class="note">Last failure: {lastFailure}</p>}
      {traffic !== undefined && <TrafficCharts program={name ?? '(unnamed)'} />}
      {name !== null && (
        <Target
          key={JSON.stringify(target ?? desired)}
          path={url`/programs/${name}/target`}
          noun="replicas"
          program={name}
          target={target}
          present={desired}
        >
          <button type="button" class="btn small" disabled={isBusy} onClick={() => setAsking(true)}>
            {isBusy ? 'Restarting…' : 'Restart'}
          </button>{' '}
          <button
            type="button"
            class="btn small"
            disabled={toggle.isBusy}
            onClick={() =>
              isStopped
                ? toggle.act('POST', url`/programs/${name}/start`)
                : ask(beforeStopping(program), () => toggle.act('POST', url`/programs/${name}/stop`))
            }
          >
            {isStopped ? 'Start' : 'Stop'}
          </button>
        </Target>
      )}
      {program.unreachable !== undefined && <p class="note">Warning: {program.unreachable}</p>}
      <Failure reason={toggle.failure ?? failure} />
      {dialog}
      {isAsking && (
        <RestartDialog
          question={beforeRestarting(program)}
          onRestart={restart}
          onClose={() => setAsking(false)}
        />
      )}
    </section>
  )
}
