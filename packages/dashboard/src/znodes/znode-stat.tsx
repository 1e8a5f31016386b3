import type { Znode } from '@conclave/gateway'
import type { JSX } from 'preact'
import { number } from '../frame/format.ts'

/** The stat of a znode, with explanations of the fields. */
export function ZnodeStat({ stat }: { readonly stat: Znode['stat'] }): JSX.Element {
  const time = (ms: number): string => new Date(ms).toLocaleString('en-GB')
  const isEphemeral = stat.ephemeralOwner !== '0x0'
  const rows: [name: string, value: string, meaning: string][] = [
    ['czxid', stat.czxid, 'transaction that created the znode'],
    ['mzxid', stat.mzxid, 'last change of the data'],
    ['pzxid', stat.pzxid, 'last change of the children'],
    ['ctime', time(stat.ctime), 'creation'],
    ['mtime', time(stat.mtime), 'last change of the data'],
    ['version', number(stat.version), 'number of data changes'],
    ['cversion', number(stat.cversion), 'number of child changes'],
    ['aversion', number(stat.aversion), 'number of ACL changes'],
    [
      'ephemeralOwner',
      stat.ephemeralOwner,
      isEphemeral ? 'ephemeral: deleted when this session ends' : 'persistent: not tied to a session',
    ],
    ['dataLength', number(stat.dataLength), 'bytes'],
    ['numChildren', number(stat.numChildren), ''],
  ]
  return (
    <dl class="stat">
      {rows.map(([name, value, meaning]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
          {meaning !== '' && <dd class="why">{meaning}</dd>}
        </div>
      ))}
    </dl>
  )
}
