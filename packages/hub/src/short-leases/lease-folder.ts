import type { ZooKeeper } from '@conclave/client'
import { codeOf } from '@conclave/core'
import {
  encodeShortLeaseSettings,
  Permission,
  READ_ACL,
  SHORT_LEASE_SETTINGS_PATH,
  shortLeasePermitsIn,
  SHORT_LEASES_PATH,
} from '@conclave/protocol'

/** The bound on short leases. Each costs the servers two writes per second, and each hub two reads. */
export const MAX_SHORT_LEASES = 100

/**
 * Only the superuser can delete a child, so no application can end the session of another. The servers check this list, so it
 * also holds for the clients of older hubs.
 */
const FOLDER_ACL = [{ perms: Permission.read | Permission.create, scheme: 'world', id: 'anyone' }]

/** Creates the folder of short leases unless it exists. Throws if it belongs to an application or to a later release. */
export async function offerShortLeases(superuser: ZooKeeper, permits: number): Promise<void> {
  const data = encodeShortLeaseSettings(permits)
  try {
    await superuser.multi([
      { op: 'create', path: SHORT_LEASES_PATH, acl: FOLDER_ACL },
      { op: 'create', path: SHORT_LEASE_SETTINGS_PATH, data, acl: READ_ACL },
    ])
    return
  } catch (error) {
    if (codeOf(error) !== 'NODE_EXISTS') throw error
  }
  const settings = await superuser.getData(SHORT_LEASE_SETTINGS_PATH).catch((error: unknown) => {
    if (codeOf(error) !== 'NO_NODE') throw error
  })
  if (shortLeasePermitsIn(settings?.data ?? null) === undefined)
    throw new Error(`the znode ${SHORT_LEASES_PATH} belongs to an application or to a later release`)
  // An application may have created both znodes while only older hubs ran.
  await superuser.setAcl(SHORT_LEASES_PATH, FOLDER_ACL)
  await superuser.setAcl(SHORT_LEASE_SETTINGS_PATH, READ_ACL)
}
