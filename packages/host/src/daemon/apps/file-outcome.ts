// Puts the reports of `apply-machine.ts` into words.

import type { Outcome } from '../control/file-session.ts'
import type { Report } from '../plan/apply-events.ts'

export function outcomeOf({ started, restored, ended }: Report): Outcome {
  const failed = [
    ...started.filter(({ state }) => state !== 'ready'),
    ...restored.filter(({ summary }) => summary === undefined),
  ]
  return {
    news: [
      ...started.filter(({ state }) => state === 'ready').map(({ summary }) => summary!),
      ...ended.map(describeEnded),
    ],
    warnings: restored.flatMap(({ summary, problem }) =>
      summary === undefined
        ? []
        : [`the previous settings apply again, and ${summary}`, ...(problem === undefined ? [] : [problem])],
    ),
    failures: failed.map(({ problem }) => problem!),
    output: failed.map(({ output }) => output ?? '').join(''),
  }
}

export function describeEnded(name: string): string {
  return `${name} has left the file, and has ended`
}

export function describeRemoved(name: string, command: string): string {
  return `${name} has left the file, and keeps running; '${command} --prune' ends it`
}
