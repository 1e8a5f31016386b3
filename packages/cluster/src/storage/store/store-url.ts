import { join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expandHome, UsageError } from '@conclave/core'
import type { ObjectStore, OpenS3 } from './object-store.ts'

export function isS3(url: string): boolean {
  return url.startsWith('s3://')
}

/** Returns an absolute folder, or a URL of S3 without a slash at the end of its path. Throws `UsageError`. */
export function checkedStoreUrl(text: string, openS3: OpenS3 | undefined): string {
  const url = parseStoreUrl(text)
  if (isS3(url)) openBucket(url, openS3).close()
  return url
}

/** Throws `UsageError`. */
export function openBucket(url: string, openS3: OpenS3 | undefined): ObjectStore {
  if (openS3 !== undefined) return openS3(url)
  throw new UsageError("a store on S3 needs the option openS3; the package 'conclave' passes its own")
}

function parseStoreUrl(text: string): string {
  if (typeof text !== 'string' || text.trim() === '' || text.includes('\0'))
    throw new UsageError('the store must be a folder, or s3://bucket/prefix')
  if (isS3(text)) return text.replace(/^(s3:\/\/[^?]*?)\/*(?=\?|$)/, '$1')
  if (text.startsWith('file:///')) return resolve(fileURLToPath(text))
  // A scheme has at least two letters, because one letter is a Windows drive. The error names only the scheme, because
  // the rest may contain a password.
  const scheme = /^[a-z][a-z0-9+]+:(?=\/)/i.exec(text)?.[0]
  if (scheme !== undefined)
    throw new UsageError(`a store cannot be this URL with '${scheme}'; name a folder, or s3://bucket/prefix`)
  return resolve(expandHome(text))
}

/** Appends to the path, and keeps the query of a URL. */
export function below(url: string, name: string): string {
  return isS3(url) ? url.replace(/^[^?]*/, path => `${path}/${name}`) : join(url, name)
}
