import { codeOf, type Disk, type ProcessIdentity } from '@conclave/core'

/** The process that serves a data folder, and its address. @internal */
export interface ServerAddress extends ProcessIdentity {
  readonly host: string
  readonly port: number
  readonly startedAt: string
  /** The id of the server's lock on the folder. Absent up to 0.4.0. */
  readonly lockId?: string
  /** Whether the port accepts only TLS. */
  readonly isSecure?: true
  /** Whether clients must authenticate. */
  readonly needsAuthentication?: true
  /** Whether the server ends after its last session. Absent up to 0.5.0. */
  readonly endsWhenIdle?: true
}

/** The name of the address file in a data folder. @internal */
export const ADDRESS_FILE = 'conclave-server.json'

/** The name of the Unix socket in a data folder. */
export const SOCKET_FILE = 'conclave-server.sock'

/**
 * Tells other processes the server's address. Replaces the file atomically, so nobody reads an incomplete
 * file.
 */
export async function writeAddressFile(disk: Disk, folder: string, address: ServerAddress): Promise<void> {
  const temporary = `${folder}/${ADDRESS_FILE}.tmp`
  const file = await disk.open(temporary, 'create-or-open')
  await file.truncate(0)
  await file.write(Buffer.from(JSON.stringify(address) + '\n'), 0)
  await file.close()
  await disk.rename(temporary, `${folder}/${ADDRESS_FILE}`)
}

/** Removes the address file when the server stops. */
export async function removeAddressFile(disk: Disk, folder: string): Promise<void> {
  try {
    await disk.remove(`${folder}/${ADDRESS_FILE}`)
  } catch (error) {
    if (codeOf(error) !== 'ENOENT') throw error
  }
}
