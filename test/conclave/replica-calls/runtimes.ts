import { program } from '../../support/programs.ts'

/** These releases bundle undici 8, 6 and 7, if the tests run on Node.js 26. */
export const RUNTIMES = [
  { name: 'this Node.js', tags: [], node: process.execPath },
  { name: 'Node.js 20', tags: ['node-20'], node: program('node-20', 'node') },
  { name: 'Node.js 24', tags: ['node-24'], node: program('node-24', 'node') },
]
