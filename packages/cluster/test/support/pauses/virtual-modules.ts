// Import this first. It replaces the threads of tasks, for which no virtual clock can wait.
// `vitest.config.ts` gives each test file with this import a process of its own.

import { vi } from 'vitest'
import { SHELF_LIMITS } from '../../../src/queues/shelf/shelf-limits.ts'

// oxlint-disable-next-line vitest/no-restricted-vi-methods -- no other test file shares this process
vi.mock('../../../src/run/thread-handle.ts', () => import('./virtual-thread.ts'))

// A dozen tasks are a backlog for the store.
Object.assign(SHELF_LIMITS, { ledgerBytes: 4_000, frontBytes: 2_000, shelfBytes: 4_000 })
