import { watch, type FSWatcher } from 'node:fs'
import { dirname, join } from 'node:path'
import type { Agent } from '@conclave/cluster'
import { deferred, nodeClock, orAborted, sleep } from '@conclave/core'
import { loadTaskModule } from '../../modules/load-module.ts'
import type { DaemonContext } from '../events.ts'

/** An editor or a compiler writes several files for one change. */
const QUIET_MS = 100

/** The task modules, and the files that they import from outside `node_modules`. */
export interface TaskFiles {
  readonly paths: ReadonlySet<string>
  readonly version: string
}

/** Loads the modules as the nodes will. Throws `UsageError`. */
export async function loadTaskFiles(modules: readonly URL[], signal: AbortSignal): Promise<TaskFiles> {
  const loaded = await Promise.all(modules.map(module => loadTaskModule(module, signal)))
  return {
    paths: new Set(loaded.flatMap(({ paths }) => paths)),
    version: loaded.map(({ codeVersion }) => codeVersion).join(),
  }
}

/** Restarts the nodes after each change of their code, until `signal` aborts. Code that cannot be loaded restarts nothing. */
export async function watchTasks(
  agent: Pick<Agent, 'restart'>,
  { modules, running }: { readonly modules: readonly URL[]; readonly running: TaskFiles },
  { emit, signal }: DaemonContext,
): Promise<void> {
  let changed = deferred<void>()
  let isBroken = false
  const watchers = new Map<string, FSWatcher>()
  // A watch on a file would end when an editor replaces the file.
  const follow = (folder: string): void => {
    if (watchers.has(folder)) return
    const onChange = (_: string, name: string | null): void => {
      // Broken code may import a file that is not known yet.
      const isCode = isBroken && /\.([cm]?[jt]sx?|json)$/.test(name ?? '')
      if (name === null || isCode || running.paths.has(join(folder, name))) changed.resolve()
    }
    watchers.set(
      folder,
      watch(folder, onChange).on('error', () => changed.resolve()),
    )
  }
  try {
    // The first round finds what has changed while the nodes started.
    for (;;) {
      changed = deferred()
      try {
        for (const path of running.paths) follow(dirname(path))
        const loaded = await loadTaskFiles(modules, signal)
        const isNew = loaded.version !== running.version
        for (const path of loaded.paths) follow(dirname(path))
        ;[running, isBroken] = [loaded, false]
        if (isNew) {
          emit({ type: 'codeChanged', kind: 'tasks' })
          // The code has loaded once, so it needs no trial.
          await agent.restart({ trialMs: 0, signal })
        }
      } catch (error) {
        if (signal.aborted) return
        isBroken = true
        emit({ type: 'codeRejected', kind: 'tasks', error })
      }
      await orAborted(changed.promise, signal)
      await sleep(nodeClock, QUIET_MS, signal)
    }
  } catch (error) {
    if (!signal.aborted) throw error
  } finally {
    for (const watcher of watchers.values()) watcher.close()
  }
}
