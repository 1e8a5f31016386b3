import { ADVISORY, groupOf, type Case, type ProblemRule } from './problem.ts'
import type { MixedCode } from '../observe/mixed-code.ts'
import { nameOrCount } from './words.ts'

function advisory(message: string, advice: string): Case {
  return { scope: 'cluster', name: null, ...ADVISORY, message, advice }
}

export const mixedCode: ProblemRule = ({ mixedCode: all = [] }) => {
  const whatOf = ({ modules }: MixedCode): string => `run different versions of ${modules.join(', ')}`
  const whereOf = ({ versions }: MixedCode): string =>
    versions.map(({ codeVersion, nodeIds }) => `${codeVersion} on ${nameOrCount(nodeIds, 'node')}`).join(', ')
  return groupOf(
    'mixedCode',
    all,
    each => advisory(`nodes ${whatOf(each)}: ${whereOf(each)}`, 'Restart the outdated nodes.'),
    first => ({ title: `Nodes ${whatOf(first)}`, detail: `${whereOf(first)}.` }),
  )
}

export const version: ProblemRule = ({ versionProblems = [] }) =>
  groupOf(
    'version',
    versionProblems,
    each => advisory(each, 'Upgrade the processes that run the older version.'),
    detail => ({ title: 'The cluster contains another version of Conclave', detail }),
  )
