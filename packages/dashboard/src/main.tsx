import './styles/all.css'
import type { Access } from '@conclave/gateway'
import { render, type JSX } from 'preact'
import { useEffect, useLayoutEffect, useMemo, useState } from 'preact/hooks'
import { AccessChip, DataView } from './frame/access-notes.tsx'
import { addressOf, parseAddress, type Address } from './frame/address.ts'
import { Finder, type Destination } from './frame/finder.tsx'
import { Shortcuts } from './frame/shortcuts.tsx'
import { ParametersContext } from './frame/use-parameters.ts'
import { Jobs } from './jobs/jobs.tsx'
import { Lessons } from './lessons/lessons.tsx'
import { AccessContext } from './live/access.ts'
import { outageOf } from './live/cluster-state.ts'
import { LiveCluster, type LiveState } from './live/live-cluster.ts'
import { NamesContext, namesOf } from './live/names.ts'
import { useRead } from './live/use-read.ts'
import { Connecting } from './overview/no-cluster.tsx'
import { Overview } from './overview/overview.tsx'
import { Troubles } from './overview/troubles.tsx'
import { Queues } from './queues/queues.tsx'
import { Servers } from './servers/servers.tsx'
import { ServicesAndLocks } from './services/services-and-locks.tsx'
import { Search } from './tasks/search.tsx'
import { TaskPage } from './tasks/task-page.tsx'
import { Znodes } from './znodes/znodes.tsx'

const VIEWS = [
  { id: 'overview', name: 'Overview', key: '1' },
  { id: 'jobs', name: 'Jobs', key: '2' },
  { id: 'queues', name: 'Queues', key: 'q' },
  { id: 'znodes', name: 'Znodes', key: '3' },
  { id: 'services', name: 'Services & locks', key: '4' },
  { id: 'servers', name: 'Servers', key: '5' },
  { id: 'lessons', name: 'Lessons', key: '6' },
] as const
type ViewId = (typeof VIEWS)[number]['id']

const STATUS: Readonly<Record<LiveState['connection'], string>> = {
  connecting: 'Connecting',
  live: 'Live',
  lost: 'Disconnected, retrying',
}

function App({ cluster }: { readonly cluster: LiveCluster }): JSX.Element {
  const [state, setState] = useState(cluster.state)
  const [hash, setHash] = useState(location.hash)
  const [theme, setTheme] = useState(currentTheme)
  const [dialog, setDialog] = useState<Dialog>()
  const { result: access } = useRead<Access>('/access', { revision: state.connection })
  // `useEffect` would listen only after the first paint, and miss earlier events.
  useLayoutEffect(() => cluster.subscribe(() => setState(cluster.state)), [cluster])
  useLayoutEffect(() => {
    const onHash = (): void => setHash(location.hash)
    const onKey = (event: KeyboardEvent): void => {
      if (isForElement(event)) return
      const key = event.key.toLowerCase()
      const view = VIEWS.find(each => each.key === key)
      if (view !== undefined) location.hash = view.id
      else if (key === '/') setDialog('find')
      else if (key === '?') setDialog('shortcuts')
      else if (key === 'd') setTheme(otherTheme)
      else if (key === 'f') toggleFullScreen()
      else return
      // Otherwise, `/` also opens the search of Firefox.
      event.preventDefault()
    }
    addEventListener('hashchange', onHash)
    addEventListener('keydown', onKey)
    return () => {
      removeEventListener('hashchange', onHash)
      removeEventListener('keydown', onKey)
    }
  }, [])
  useEffect(() => void (document.documentElement.dataset['theme'] = theme), [theme])
  const address = useMemo(() => parseAddress(hash), [hash])
  const { view: id, selected } = address
  const view: ViewId =
    id === 'tasks' || id === 'search' ? 'queues' : (VIEWS.find(each => each.id === id)?.id ?? 'overview')
  const title = view === 'queues' && selected !== '' ? selected : VIEWS.find(each => each.id === view)!.name
  useEffect(
    () => void (document.title = `${title} · ${state.view?.cluster ?? 'Conclave'}`),
    [title, state.view?.cluster],
  )
  // A link far down in a list leads to the top of the task's page.
  useLayoutEffect(() => {
    if (id === 'tasks' || id === 'search') scrollTo(0, 0)
  }, [id, selected])
  const outage = state.connection === 'live' ? outageOf(state.view) : undefined
  // The style sheet hides everything of the class `writes` from clients that may only read.
  return (
    <AccessContext.Provider value={access}>
      <div data-state={state.connection} data-access={access?.mayWrite === true ? 'write' : 'read'}>
        <a class="skip" href="#main">
          Skip to the content
        </a>
        <header class="top">
          <div>
            <a class="brand" href="#overview">
              <Logo />
              <b>Conclave</b> {state.view !== undefined && <span>{state.view.cluster}</span>}
            </a>
            <nav class="tabs" aria-label="Views">
              {VIEWS.map(each => (
                <a key={each.id} href={`#${each.id}`} aria-current={each.id === view ? 'page' : undefined}>
                  {each.name}
                </a>
              ))}
            </nav>
            <div class="tools">
              <AccessChip />
              <span class={outage === undefined ? 'live' : 'live down'} role="status">
                <i />
                {outage === undefined
                  ? STATUS[state.connection]
                  : outage.kind === 'quorumLost'
                    ? 'No quorum'
                    : 'No servers'}
              </span>
              <button class="btn plain wide" onClick={() => setDialog('find')}>
                Find <kbd>/</kbd>
              </button>
              {document.fullscreenEnabled && (
                <button class="btn plain wide" title="For a screen on the wall" onClick={toggleFullScreen}>
                  Full screen
                </button>
              )}
              <button class="btn plain" onClick={() => setTheme(otherTheme)}>
                {theme === 'dark' ? 'Light' : 'Dark'}
              </button>
              <button
                class="btn plain wide"
                aria-label="Keyboard shortcuts"
                onClick={() => setDialog('shortcuts')}
              >
                <kbd>?</kbd>
              </button>
            </div>
          </div>
        </header>
        <main id="main" tabIndex={-1}>
          <NamesContext.Provider value={namesOf(state.view)}>
            <ParametersContext.Provider value={address.parameters}>
              {view !== 'overview' && outage !== undefined && <Troubles troubles={[outage]} />}
              {view === 'overview' && <Overview state={state} selected={selected} />}
              {view === 'jobs' && <Jobs state={state} selected={selected} />}
              {view === 'queues' && <QueuesOrTask state={state} address={address} />}
              {view === 'znodes' && (
                <DataView name="Znodes">
                  <Znodes selected={`/${selected}`} />
                </DataView>
              )}
              {view === 'services' && (
                <DataView name="Services & locks">
                  <ServicesAndLocks />
                </DataView>
              )}
              {view === 'servers' && <Servers />}
              {view === 'lessons' && <Lessons state={state} selected={selected} />}
            </ParametersContext.Provider>
          </NamesContext.Provider>
        </main>
        {dialog === 'find' && (
          <Finder destinations={destinationsOf(state)} onClose={() => setDialog(without('find'))} />
        )}
        {dialog === 'shortcuts' && <Shortcuts onClose={() => setDialog(without('shortcuts'))} />}
      </div>
    </AccessContext.Provider>
  )
}

/** The page of a task and the search belong to the tab of the queues. */
function QueuesOrTask({
  state: { view, figures },
  address,
}: {
  readonly state: LiveState
  readonly address: Address
}): JSX.Element {
  const { selected } = address
  if (view === undefined) return <Connecting />
  if (address.view === 'queues' || selected === '') return <Queues view={view} selected={selected} />
  if (address.view === 'search')
    return (
      <DataView name="Results of a search">
        <Search key={selected} text={selected} view={view} />
      </DataView>
    )
  return <TaskPage key={selected} id={selected} view={view} nowMs={(figures ?? view).atMs} />
}

type Dialog = 'find' | 'shortcuts'

/** Closes only the given dialog. The `close` event can fire after a shortcut has opened the other dialog. */
function without(closed: Dialog): (open: Dialog | undefined) => Dialog | undefined {
  return open => (open === closed ? undefined : open)
}

/** Whether a key belongs to a field, a dialog or the browser. */
function isForElement({ target, ctrlKey, metaKey, altKey }: KeyboardEvent): boolean {
  // An element of a closed dialog can keep the focus for a moment.
  const isInside =
    target instanceof Element &&
    target.closest('dialog:not([open])') === null &&
    target.matches('input:not([type=range]), select, textarea, dialog *')
  return isInside || ctrlKey || metaKey || altKey
}

/** The destinations that the finder offers. */
function destinationsOf({ view }: LiveState): readonly Destination[] {
  return [
    ...VIEWS.map(({ id, name }) => ({ name, kind: 'view', href: `#${id}` }) as const),
    ...(view?.jobs ?? []).map(
      ({ id, task }) => ({ name: task, kind: 'job', href: addressOf('jobs', id) }) as const,
    ),
    ...(view?.nodes ?? []).map(
      ({ id }) =>
        ({
          name: namesOf(view).find(id) === undefined ? id : `${namesOf(view).full(id)} (${id})`,
          kind: 'node',
          href: addressOf('overview', id),
        }) as const,
    ),
  ]
}

/** Toggles full screen, which shows only the picture and the figures. */
function toggleFullScreen(): void {
  if (document.fullscreenElement !== null) return void document.exitFullscreen()
  location.hash = 'overview'
  void document.documentElement.requestFullscreen()
}

type Theme = 'light' | 'dark'

function currentTheme(): Theme {
  return matchMedia('(prefers-color-scheme: dark)').matches ? 'dark' : 'light'
}

function otherTheme(theme: Theme): Theme {
  return theme === 'dark' ? 'light' : 'dark'
}

/** One leader among its workers. */
function Logo(): JSX.Element {
  const workers = Array.from({ length: 7 }, (_, i) => ((i - 1) * Math.PI) / 4)
  return (
    <svg width="22" height="22" viewBox="0 0 22 22" aria-hidden="true">
      <g fill="var(--worker)">
        {workers.map(angle => (
          <circle key={angle} cx={11 + 8.6 * Math.cos(angle)} cy={11 + 8.6 * Math.sin(angle)} r="1.6" />
        ))}
      </g>
      <circle cx="11" cy="11" r="4" fill="var(--leader-fill)" />
    </svg>
  )
}

render(<App cluster={new LiveCluster('/api/v1/events')} />, document.getElementById('app')!)
