import { temporaryFolder } from '@conclave/testing'
import { S3Server } from '../../support/s3-server.ts'
import { provide } from '../harness/install.ts'

export const STORES = ['folder', 's3'] as const

/** Gives each cluster a store of its own. */
export interface Stores extends AsyncDisposable {
  readonly name: string
  /** The processes that serve them. */
  readonly pids: readonly number[]
  newUrl(): string
}

export async function startStores(kind: (typeof STORES)[number]): Promise<Stores> {
  let count = 0
  if (kind === 'folder') {
    const folder = temporaryFolder()
    const newUrl = (): string => `${folder.path}/${++count}`
    return { name: 'a folder', pids: [], newUrl, [Symbol.asyncDispose]: () => folder.remove() }
  }
  provide('seaweedfs')
  const server = await S3Server.start()
  return {
    name: 'S3 on SeaweedFS',
    pids: [server.pid],
    newUrl: () => server.url(`cluster-${++count}`),
    [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
  }
}
