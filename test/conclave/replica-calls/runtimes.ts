import { program } from '../../support/programs.ts'

/** These releases bundle undici 6, 7 and 8, if the tests run on Node.js 20. */
export const RUNTIMES = [
  { name: 'this Node.js', tags: [], node: process.execPath },
  { name: 'Node.js 24', tags: ['node-24'], node: program('node-24', 'node') },
  { name: 'Node.js 26', tags: ['node-26'], node: program('node-26', 'node') },
]
