import { readdirSync } from 'node:fs'
import { root } from './examples.ts'

export const RECIPES = readdirSync(`${root}docs/recipes`)
  .filter(name => name !== 'README.md')
  .map(name => `docs/recipes/${name}`)

/** Each block of TypeScript in these documents runs alone. */
export const WITH_PROGRAMS = [
  ...RECIPES,
  'packages/client/README.md',
  'packages/recipes/README.md',
  'packages/discovery/README.md',
  'packages/registry/README.md',
  'packages/testing/README.md',
  'packages/server/README.md',
  'packages/protocol/README.md',
  'packages/core/README.md',
  'docs/errors.md',
  'docs/guides/bullmq.md',
  'docs/guides/installing.md',
  'docs/guides/managing-tasks.md',
  'docs/guides/security.md',
  'docs/guides/workers.md',
  'docs/reference/rules/sessions-and-watches.md',
]

/** Each `console` block in these documents runs alone. */
export const WITH_COMMANDS = [
  'docs/guides/backup.md',
  'docs/guides/run-one-at-a-time.md',
  'docs/guides/security.md',
  'docs/guides/store.md',
  'docs/guides/znodes.md',
  'docs/recipes/config.md',
  'docs/recipes/discovery.md',
  'docs/recipes/leader-election.md',
  'docs/recipes/lock.md',
  'docs/recipes/schedule.md',
  'docs/recipes/shared-state.md',
  'docs/recipes/topics.md',
  'docs/reference/rules/recovery.md',
]
