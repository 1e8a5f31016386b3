// Import this first. It replaces the two modules that work in other threads, where no virtual clock can wait for them.

import './virtual-zlib.ts'
import { vi } from 'vitest'
import { SHELF_LIMITS } from '../../../src/queues/shelf/shelf-limits.ts'

vi.mock('../../../src/run/thread-handle.ts', () => import('./virtual-thread.ts'))

// A dozen tasks are a backlog for the store.
Object.assign(SHELF_LIMITS, { ledgerBytes: 4_000, frontBytes: 2_000, shelfBytes: 4_000 })
