import { claimsAmong } from '../storage/store/claims.ts'
import { CommandObjects } from '../storage/store/command-objects.ts'
import { PAGES, VALUES } from '../storage/store/object-names.ts'
import { StoreHistory } from '../storage/store/store-history.ts'
import type { PresentSetting, StoreSetting } from '../storage/store/store-setting.ts'
import { loadLedger } from '../queues/leader/records/ledger-loader.ts'
import { namedObjects } from '../queues/leader/repair/named-objects.ts'
import { RecordReader } from '../queues/leader/records/record-reader.ts'
import { untilAnswered } from '../base/znodes/until-answered.ts'
import type { StoreSource } from '../storage/values/store-source.ts'

/** Tells a moved place from a copy by hand that lacks what the cluster has written since. */
export async function isWholeStore(
  source: StoreSource,
  present: PresentSetting,
  moved: StoreSetting,
  signal: AbortSignal | undefined,
): Promise<boolean> {
  const { zk, layout, store } = source
  const objects = new CommandObjects(store, moved, signal)
  const [written, claimed] = await untilAnswered(
    zk,
    () => Promise.all([zk.exists(layout.storedValues), zk.exists(layout.storeClaims)]),
    signal,
  )
  if (written !== null && written.dataLength > 0) {
    const { data: lastValue } = await untilAnswered(zk, () => zk.getData(layout.storedValues), signal)
    const { names, claims } = await new StoreHistory(source, store).look({ ...present, ...moved }, signal)
    // The leader may have deleted the last value, but only after a later claim.
    const hasLaterClaim =
      (claimed?.mzxid ?? 0n) > written.mzxid &&
      claimsAmong(names).some(({ number }) => number >= claims.confirmed)
    if (!hasLaterClaim && !(await objects.list(VALUES)).includes(String(lastValue))) return false
  }
  const { ledger } = await loadLedger(new RecordReader(zk, layout.queues, signal), {})
  const { names } = await namedObjects(ledger, name => objects.find(name))
  const listed = new Set(await objects.list(PAGES))
  return [...names].every(name => listed.has(name))
}
