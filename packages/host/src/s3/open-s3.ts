import type { OpenS3 } from '@conclave/cluster'
import { builtModule } from '../base/built-module.ts'
import { S3Store } from './s3-store.ts'

/** Lets the package `cluster` use stores on S3. */
export const openS3: OpenS3 = Object.assign((url: string) => new S3Store(url), {
  module: () => builtModule('s3/open-s3'),
})
