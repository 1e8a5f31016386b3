import type { BakeResult, ClusterView } from '@conclave/gateway'
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { Failure } from '../frame/failure.tsx'
import { binaryBytes, count, number, timeOfDay } from '../frame/format.ts'
import { useConfirmation } from '../frame/use-confirmation.tsx'
import { electionName, useNames } from '../live/names.ts'
import { url } from '../live/url.ts'
import { useAction } from '../live/use-action.ts'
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

/** Draws each program's copies on their hosts. */
export function Programs({ view }: { readonly view: ClusterView }): JSX.Element | null {
  const programs = ownPrograms(view)
  if (programs.length === 0) return null
  return (
    <div class="programs">
      {programs.map(program => (
        <ProgramPicture key={program.name ?? ''} {...program} />
      ))}
    </div>
  )
}

function ProgramPicture(program: Program): JSX.Element {
  const { name, target, ready, desired, restarts, memoryBytes, cpu = 0, copies } = program
  const lastFailure = program.namedFailure ?? program.lastFailure
  const names = useNames()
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
      <div class="program-hosts">
        {[...Map.groupBy(copies, ({ host }) => host)].map(([host, own]) => (
          <div key={host}>
            <b>{host}</b>
            <ul>
              {own.map((copy, index) => (
                <li
                  key={index}
                  data-state={labelsOf(copy)[0]}
                  title={[copy.name, copy.release].filter(Boolean).join(', ')}
                >
                  <span aria-hidden="true">{copy.place}</span>
                  <b>{names.short(copy.name)}</b> {labelsOf(copy).join(', ')}
                  {copy.leads !== undefined && ` ${copy.leads.map(electionName).join(', ')}`}
                  {(releases.length > 1 || rollout !== undefined) &&
                    copy.release !== undefined &&
                    `, ${copy.release}`}
                </li>
              ))}
            </ul>
          </div>
        ))}
        {copies.length === 0 && <div class="note">No replica runs.</div>}
      </div>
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
      {program.notReady?.map(
        ({ host, place, condition, problem }, index) =>
          condition === 'unready' && (
            <p key={index} class="note">
              {names.full(copies.find(copy => copy.host === host && copy.place === place)?.name ?? host)} is
              unready: {problem}
            </p>
          ),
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

/** The first label chooses the colour, so an unready leader does not look healthy. */
function labelsOf({ state, condition = state, isLeading }: Program['copies'][number]): readonly string[] {
  if (!isLeading) return [condition]
  return condition === 'unready' || condition === 'trial' ? [condition, 'leads'] : ['leads']
}
