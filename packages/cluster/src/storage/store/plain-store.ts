import { nodePlatform } from '@conclave/core'
import { FolderStore } from './folder-store.ts'
import type { ObjectStore, OpenS3 } from './object-store.ts'
import { checkedStoreUrl, isS3, openBucket } from './store-url.ts'

/** Opens the URL itself as a store, and not the place of a cluster below it. Throws `UsageError`. @internal */
export function openPlainStore(text: string, openS3: OpenS3 | undefined): ObjectStore {
  const url = checkedStoreUrl(text, openS3)
  return isS3(url) ? openBucket(url, openS3) : new FolderStore(nodePlatform, url)
}
