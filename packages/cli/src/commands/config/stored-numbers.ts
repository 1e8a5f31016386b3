import { NoNodeError, type ZooKeeper } from '@conclave/client'
import { isJsonText, messageOf, parseJsonText, UsageError } from '@conclave/core'

/**
 * Says why the stored JSON would change on its way through JavaScript, or returns `undefined`. A program in another
 * language may have stored a number with 19 digits.
 */
export async function storedNumberProblem(zk: ZooKeeper, path: string): Promise<string | undefined> {
  const { data } = await zk.getData(path).catch((error: unknown) => {
    if (error instanceof NoNodeError) return { data: null }
    throw error
  })
  const text = Buffer.from(data ?? []).toString()
  try {
    if (isJsonText(text)) parseJsonText(text, path)
    return undefined
  } catch (error) {
    return messageOf(error)
  }
}

/** Throws `UsageError` if a change of one field would also change a number in another field. */
export async function checkStoredNumbers(zk: ZooKeeper, path: string): Promise<void> {
  const problem = await storedNumberProblem(zk, path)
  if (problem !== undefined) throw new UsageError(`${problem}, or change the znode with 'conclave zk edit'`)
}
