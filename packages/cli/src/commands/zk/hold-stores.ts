import { messageOf } from '@conclave/core'
import { DEFAULT_STORE_HOLD_MS, STORE_HOLD_NAME } from '@conclave/protocol'
import { say, warn } from '../../terminal/output.ts'
import type { ZkSession } from './operation.ts'

const CLUSTERS = '/conclave'

/** Call this before an export. The clusters in it keep the objects that an import of the file will need. */
export async function holdStores({ zk, isReadOnly }: ZkSession, path: string): Promise<void> {
  const { children = [] } = (await zk.getChildren(CLUSTERS).catch(() => undefined)) ?? {}
  for (const name of children) {
    const root = `${CLUSTERS}/${name}`
    if (!['/', CLUSTERS, root].includes(path)) continue
    if ((await zk.exists(`${root}/${STORE_HOLD_NAME}`).catch(() => null)) === null) continue
    const lacks = `export lacks the objects in the store of cluster ${name}`
    try {
      if (isReadOnly) throw new Error('--read-only forbids that')
      const { holdStoreOf } = await import('@conclave/cluster')
      const untilMs = await holdStoreOf(zk, name, DEFAULT_STORE_HOLD_MS)
      say(`The ${lacks}. They stay there until ${new Date(untilMs).toISOString()}.`)
    } catch (error) {
      warn(`the ${lacks}, and cannot hold them there (${messageOf(error)}); use 'conclave backup'`)
    }
  }
}
