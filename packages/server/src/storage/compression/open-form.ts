import type { DiskFile } from '@conclave/core'
import type { SnapshotForm } from './snapshot-form.ts'
import { FileSink, type SnapshotSink } from './snapshot-sink.ts'
import { FileSource, UncompressedSource, type ReadableFile, type SnapshotSource } from './snapshot-source.ts'

// The compressing modules are loaded on demand, so that other servers start faster.

/** Resolves to the class that compresses in this form. */
export async function loadCompressor(
  form: SnapshotForm,
): Promise<(new (plain: FileSink) => SnapshotSink) | undefined> {
  switch (form) {
    case 'none':
      return undefined
    case 'gz':
      return (await import('./gzip-sink.ts')).GzipSink
    case 'snappy':
      return (await import('./snappy-sink.ts')).SnappySink
  }
}

/** Opens an empty file for writing a snapshot in this form. */
export async function openSink(file: DiskFile, form: SnapshotForm): Promise<SnapshotSink> {
  const [plain, Compressor] = [new FileSink(file), await loadCompressor(form)]
  return Compressor === undefined ? plain : new Compressor(plain)
}

/** Opens a snapshot in this form for reading. */
export async function openSource(file: ReadableFile, form: SnapshotForm): Promise<SnapshotSource> {
  switch (form) {
    case 'none':
      return new FileSource(file)
    case 'gz':
      return new UncompressedSource((await import('./gunzip.ts')).gunzip(file))
    case 'snappy':
      return new UncompressedSource((await import('./unsnap.ts')).unsnap(file))
  }
}
