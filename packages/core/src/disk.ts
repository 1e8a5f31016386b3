/** One open file. */
export interface DiskFile {
  /** The file descriptor, with which another thread can write to the file. Absent for a simulated file. */
  readonly descriptor?: number
  /** Writes all of `bytes` at `position`. */
  write(bytes: Uint8Array, position: number): Promise<void>
  /**
   * Writes all of `bytes` at `position` before it returns. For small writes this is faster than a round trip
   * to a thread.
   */
  writeSync(bytes: Uint8Array, position: number): void
  /** Reads up to `into.length` bytes at `position`. Resolves to the number of bytes read. */
  read(into: Uint8Array, position: number): Promise<number>
  /** Resolves when the file's content and size are on stable storage. */
  sync(): Promise<void>
  truncate(lengthBytes: number): Promise<void>
  sizeBytes(): Promise<number>
  /** The number of hard links to the file. Absent if the disk has no such links. */
  linkCount?(): Promise<number>
  close(): Promise<void>
}

/** The port for the disk. A simulation can tear, drop and reorder writes that were not synced. */
export interface Disk {
  /**
   * Opens a file for reading and writing. With `create` the file must not exist. With `existing` it must
   * exist. With `read` it must exist, and is opened only for reading.
   */
  open(path: string, mode: 'create' | 'existing' | 'create-or-open' | 'read'): Promise<DiskFile>
  /**
   * Returns the names in a folder in no particular order. Rejects with `ENOENT` if the folder does not exist.
   */
  list(folder: string): Promise<readonly string[]>
  /** Creates a folder and its missing ancestors. */
  makeFolder(path: string): Promise<void>
  /** Renames a file or a folder. Replaces a file of that name, or an empty folder. */
  rename(from: string, to: string): Promise<void>
  /** Removes a file. */
  remove(path: string): Promise<void>
  /** Makes earlier creations, renames and removals in a folder durable. A no-op where the system cannot do this, as on Windows. */
  syncFolder(path: string): Promise<void>
  /** Returns the free space of the folder's disk in bytes. Rejects if the system does not report it. */
  freeBytes(path: string): Promise<number>
}
