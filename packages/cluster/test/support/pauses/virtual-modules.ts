// Import this first. It replaces the threads of tasks, for which no virtual clock can wait.
// Only long tests can use it: other tests share their modules, so an earlier file may have loaded the real one.

import { vi } from 'vitest'
import { SHELF_LIMITS } from '../../../src/queues/shelf/shelf-limits.ts'

// oxlint-disable-next-line vitest/no-restricted-vi-methods -- each long test has a process of its own
vi.mock('../../../src/run/thread-handle.ts', () => import('./virtual-thread.ts'))

// A dozen tasks are a backlog for the store.
Object.assign(SHELF_LIMITS, { ledgerBytes: 4_000, frontBytes: 2_000, shelfBytes: 4_000 })
