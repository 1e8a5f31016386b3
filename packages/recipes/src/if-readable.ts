import { NoAuthError, NoNodeError } from '@conclave/client'

/** Resolves with `undefined` if the znode is gone, or if this client may not read it. @internal */
export async function ifReadable<T>(read: Promise<T>): Promise<T | undefined> {
  try {
    return await read
  } catch (error) {
    if (error instanceof NoNodeError || error instanceof NoAuthError) return undefined
    throw error
  }
}
