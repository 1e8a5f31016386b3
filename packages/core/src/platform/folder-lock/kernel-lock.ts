import { spawnSync } from 'node:child_process'
import { closeSync, constants, openSync } from 'node:fs'
import { connect, createServer, type Server, type Socket } from 'node:net'
import { codeOf } from '../../errors.ts'
import type { Endpoint } from '../../network.ts'
import { nodeClock } from '../node-clock.ts'
import { startListening } from '../node-listener.ts'
import { openSocket } from '../node-network.ts'
import { ifRevealed, siteOf } from './site.ts'

/**
 * The kernel keeps each kind while their process is frozen, and frees them when it ends. `flock` is the first choice,
 * because `fs.cp` and other tools refuse to copy a folder with a socket. The socket serves images without the program `flock`.
 * Windows has only the named pipe.
 */
export type KernelLockKind = 'flock' | 'socket' | 'pipe'

/** In the order of preference. */
export const KERNEL_LOCKS: readonly KernelLockKind[] =
  process.platform === 'win32' ? ['pipe'] : ['flock', 'socket']

/** macOS and the BSDs take the lock of flock(2) when they open a file with these flags. Node.js does not name them. */
const [O_SHLOCK, O_EXLOCK] = [0x10, 0x20]
const LOCKS_AT_OPEN = process.platform !== 'linux'

export type KernelAnswer = 'held' | 'free' | 'unknown'

export interface KernelLock {
  /** A child process that inherits this descriptor holds the lock, too. */
  readonly descriptor?: number
  close(): Promise<void>
}

/** A network file system or a remote address may never answer. */
const TIMEOUT_MS = 10_000

/** Locks an existing file, or listens on a new socket or pipe. Returns `undefined` if the system cannot do that. */
export async function takeKernelLock(kind: KernelLockKind, path: string): Promise<KernelLock | undefined> {
  if (kind !== 'flock') {
    const server = createServer(socket => socket.destroy()).unref()
    if (kind === 'pipe') return listenOnPipe(server, path)
    return startListening(server, { host: path, port: 0 }).catch(() => undefined)
  }
  const descriptor = ifRevealed(() =>
    openSync(path, LOCKS_AT_OPEN ? constants.O_RDWR | constants.O_NONBLOCK | O_EXLOCK : 'r+'),
  )
  if (descriptor === undefined) return undefined
  // Some file systems grant every lock, so check that this lock excludes others.
  if (
    (LOCKS_AT_OPEN || flock(descriptor, '-x') === 'free') &&
    (siteOf(path).isLocalDisk || (await askKernelLock(kind, path)) === 'held')
  )
    return { descriptor, close: async () => closeSync(descriptor) }
  closeSync(descriptor)
  return undefined
}

function listenOnPipe(server: Server, path: string): Promise<KernelLock | undefined> {
  return new Promise(resolve => {
    server.on('error', () => resolve(undefined))
    server.listen({ path, exclusive: true }, () => resolve({ close: async () => void server.close() }))
  })
}

/** Any number of processes can ask at once. */
export async function askKernelLock(kind: KernelLockKind, path: string): Promise<KernelAnswer> {
  if (kind === 'pipe') return askByConnecting(() => connect({ path }))
  if (kind === 'socket') return askListener({ host: path, port: 0 })
  let descriptor: number
  try {
    descriptor = openSync(path, LOCKS_AT_OPEN ? constants.O_NONBLOCK | O_SHLOCK : 'r')
  } catch (error) {
    return codeOf(error) === 'ENOENT' ? 'free' : codeOf(error) === 'EAGAIN' ? 'held' : 'unknown'
  }
  const answer = LOCKS_AT_OPEN ? 'free' : flock(descriptor, '-s')
  closeSync(descriptor)
  return answer
}

/**
 * Node.js has no flock(2). But that lock belongs to the open file, so it stays with this process after a child has taken it.
 * Returns the state before the attempt.
 */
function flock(descriptor: number, mode: '-x' | '-s'): KernelAnswer {
  const ended = ifRevealed(() =>
    spawnSync('flock', [mode, '-n', '0'], {
      stdio: [descriptor, 'ignore', 'pipe'],
      env: { PATH: '/usr/bin:/bin' },
      timeout: TIMEOUT_MS,
    }),
  )
  if (ended?.status === 0) return 'free'
  // BusyBox also exits with 1 after an error, but then prints it.
  return ended?.status === 1 && ended.stderr.length === 0 ? 'held' : 'unknown'
}

/** `EAGAIN` means that the backlog of a frozen listener is full. */
const CONNECT_ERRORS: Readonly<Record<string, KernelAnswer>> = {
  EAGAIN: 'held',
  ECONNRESET: 'held',
  ECONNREFUSED: 'free',
  ENOENT: 'free',
}

/** Asks whether any process listens there. The process need not answer. */
export function askListener(endpoint: Endpoint): Promise<KernelAnswer> {
  return askByConnecting(() => openSocket(endpoint))
}

function askByConnecting(open: () => Socket): Promise<KernelAnswer> {
  return new Promise(resolve => {
    const socket = ifRevealed(open)
    if (socket === undefined) return resolve('unknown')
    const end = (answer: KernelAnswer): void => {
      timer.cancel()
      socket.destroy()
      resolve(answer)
    }
    const timer = nodeClock.setTimer(TIMEOUT_MS, () => end('unknown'))
    socket.on('connect', () => end('held'))
    socket.on('error', error => end(CONNECT_ERRORS[codeOf(error) ?? ''] ?? 'unknown'))
  })
}
