// The job objects of Windows. A process in a job passes it on to all that it starts. Node.js has no interface to them, so this file
// calls the system through the addon of Koffi, which npm installs only on Windows.

import { createRequire } from 'node:module'

/** The kernel kills the processes of a job when its owner ends in any way. */
export interface JobObject {
  readonly hasProcesses: boolean
  kill(): void
  close(): void
}

/** Returns a new job that contains this process, or `undefined` if the process has ended already. Throws if the system refuses. */
export type CreateJob = (pid: number) => JobObject | undefined

type Call = (...args: unknown[]) => number

interface Koffi {
  load(library: string): { func(declaration: string): Call }
}

// The constants and the layouts of winnt.h, for 64 bits.
const EXTENDED_LIMITS = { kind: 9, bytes: 144, flagsAt: 16 }
const ACCOUNTING = { kind: 1, bytes: 48, activeAt: 40 }
const KILL_ON_JOB_CLOSE = 0x2000
/** `PROCESS_SET_QUOTA`, `PROCESS_TERMINATE` and `SYNCHRONIZE`. */
const PROCESS_RIGHTS = 0x100 | 0x1 | 0x10_0000
/** What shells report after SIGKILL. */
const KILLED_EXIT_CODE = 137

/** Throws if the addon is missing. */
export function loadJobObjects(): CreateJob {
  const koffi = createRequire(import.meta.url)(`@koromix/koffi-win32-${process.arch}`) as Koffi
  const kernel = koffi.load('kernel32.dll')
  const create = kernel.func('intptr_t CreateJobObjectW(void *, void *)')
  const set = kernel.func('int SetInformationJobObject(intptr_t, int, void *, uint32_t)')
  const query = kernel.func('int QueryInformationJobObject(intptr_t, int, void *, uint32_t, void *)')
  const assign = kernel.func('int AssignProcessToJobObject(intptr_t, intptr_t)')
  const terminate = kernel.func('int TerminateJobObject(intptr_t, uint32_t)')
  const openProcess = kernel.func('intptr_t OpenProcess(uint32_t, int, uint32_t)')
  const wait = kernel.func('uint32_t WaitForSingleObject(intptr_t, uint32_t)')
  const close = kernel.func('int CloseHandle(intptr_t)')
  const lastError = kernel.func('uint32_t GetLastError()')
  const limits = Buffer.alloc(EXTENDED_LIMITS.bytes)
  limits.writeUInt32LE(KILL_ON_JOB_CLOSE, EXTENDED_LIMITS.flagsAt)

  return pid => {
    // While this handle is open, no other process gets the pid, which is the id of the group.
    const first = openProcess(PROCESS_RIGHTS, 0, pid)
    const job = create(null, null)
    const closeBoth = (): void => [job, first].forEach(handle => close(handle))
    if (!set(job, EXTENDED_LIMITS.kind, limits, limits.length) || !assign(job, first)) {
      const [code, hasEnded] = [lastError(), wait(first, 1_000) === 0]
      closeBoth()
      if (hasEnded) return undefined
      throw new Error(`Windows refuses to put the process into a job object (error ${code})`)
    }
    return {
      get hasProcesses() {
        const figures = Buffer.alloc(ACCOUNTING.bytes)
        query(job, ACCOUNTING.kind, figures, figures.length, null)
        return figures.readUInt32LE(ACCOUNTING.activeAt) > 0
      },
      kill: () => void terminate(job, KILLED_EXIT_CODE),
      close: closeBoth,
    }
  }
}
