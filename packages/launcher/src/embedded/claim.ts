import {
  closeSync,
  existsSync,
  fstatSync,
  futimesSync,
  openSync,
  readFileSync,
  rmSync,
  statSync,
  writeSync,
} from 'node:fs'
import { codeOf, nodeClock, signalProcess, sleep } from '@conclave/core'
import { makeServerFolder, serverFile, unusableFolder } from './folder.ts'

const RENEWAL_MS = 500

/** After this time without a renewal, a claim no longer keeps others from starting the server. */
const MAX_CLAIM_MS = 3_000

/** The same for releases up to 0.4.0, which rarely renew. Their claims have no line end after the pid. */
const MAX_OLD_CLAIM_MS = 60_000

const POLL_MS = 10

/**
 * Claims the start of a folder's server, so that not every waiting process starts one. Returns `undefined` if another
 * process has the claim. This only saves work: the folder's lock prevents a second server.
 */
export async function claimStart(folder: string): Promise<Disposable | undefined> {
  await makeServerFolder(folder)
  const path = serverFile(folder, 'starting')
  let claim: Disposable | undefined
  try {
    const descriptor = openSync(path, 'wx', 0o600)
    claim = keepClaim(path, descriptor)
    writeSync(descriptor, `${process.pid}\n`)
    return claim
  } catch (error) {
    claim?.[Symbol.dispose]()
    if (codeOf(error) !== 'EEXIST') throw unusableFolder(folder, error)
  }
  if (isAbandoned(path)) rmSync(path, { force: true })
  return undefined
}

/** Like `claimStart`, but waits while another process has the claim. @internal */
export async function awaitClaim(folder: string, signal: AbortSignal): Promise<Disposable> {
  for (;;) {
    const claim = await claimStart(folder)
    if (claim !== undefined) return claim
    await sleep(nodeClock, POLL_MS, signal)
  }
}

/** Whether a process has the claim, and so may just be starting the server. */
export function isStarting(folder: string): boolean {
  const path = serverFile(folder, 'starting')
  return existsSync(path) && !isAbandoned(path)
}

function keepClaim(path: string, descriptor: number): Disposable {
  const renew = (): void => {
    const nowSeconds = nodeClock.wallMs() / 1_000
    try {
      futimesSync(descriptor, nowSeconds, nowSeconds)
    } catch {
      // The claim then expires.
    }
    timer = nodeClock.setTimer(RENEWAL_MS, renew)
  }
  let timer = nodeClock.setTimer(RENEWAL_MS, renew)
  return {
    [Symbol.dispose]() {
      timer.cancel()
      // After a pause, the name may belong to the claim of another process.
      const isOwn = statSync(path, { throwIfNoEntry: false })?.ino === fstatSync(descriptor).ino
      closeSync(descriptor)
      if (isOwn) rmSync(path, { force: true })
    },
  }
}

function isAbandoned(path: string): boolean {
  try {
    const text = readFileSync(path, 'utf8')
    const ageMs = Math.abs(nodeClock.wallMs() - statSync(path).mtimeMs)
    // The pid may be of another container, so it counts only where there are no renewals.
    if (!/^[1-9]\d*$/.test(text)) return ageMs > MAX_CLAIM_MS
    return ageMs > MAX_OLD_CLAIM_MS || !signalProcess(Number(text), 0)
  } catch {
    // The claim was released meanwhile.
    return false
  }
}
