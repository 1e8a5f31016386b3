import { UsageError } from '@conclave/core'
import { lettersOf, parseAcl } from '../../input/access-list.ts'
import { checkPath } from '../../input/znode-path.ts'
import { operation, type Operation } from './operation.ts'
import { describeStat } from './text.ts'
import { wholeNumber } from '../../input/quantities.ts'

/** Operations on access lists and identities. */
export const accessOperations: readonly Operation[] = [
  operation<{ readonly s?: true }>({
    name: 'getAcl',
    description: "print a znode's ACL",
    args: '<path>',
    options: [['-s', 'also print the stat']],
    async run({ zk, signal }, [path = ''], { s }) {
      const { acl, stat } = await zk.getAcl(checkPath(path), { signal })
      const text = acl.map(({ scheme, id, perms }) => `'${scheme},'${id}\n: ${lettersOf(perms)}`).join('\n')
      const value = acl.map(({ scheme, id, perms }) => ({ scheme, id, perms: lettersOf(perms) }))
      return { value: { path, acl: value, stat }, text: s === true ? `${text}\n${describeStat(stat)}` : text }
    },
  }),
  operation<{ readonly s?: true; readonly v?: number; readonly R?: true }>({
    name: 'setAcl',
    description: "set a znode's ACL, for example 'world:anyone:r,auth::cdrwa'",
    args: '<path> <acl>',
    options: [
      ['-s', 'also print the stat'],
      ['-v <version>', 'only if the ACL has this version', wholeNumber(0, 2 ** 31 - 1)],
      ['-R', 'also apply to all descendants'],
    ],
    writes: true,
    writesMany: true,
    async run({ zk, signal }, [path = '', text = ''], { s, v, R }) {
      const acl = parseAcl(text)
      if (R === true && v !== undefined) throw new UsageError('-R and -v exclude each other')
      const stat = await zk.setAcl(checkPath(path), acl, { expectedVersion: v, signal })
      if (R === true) {
        for await (const znode of zk.walk(path, { signal })) {
          if (znode.path !== path) await zk.setAcl(znode.path, acl, { signal })
        }
      }
      return { value: { path, stat }, text: s === true ? describeStat(stat) : '' }
    },
  }),
  operation({
    name: 'addauth',
    description: "add an identity to this session, for example 'digest name:password'",
    args: '<scheme> [auth]',
    async run({ zk }, [scheme = '', auth = '']) {
      await zk.addAuth(scheme, auth)
      return { value: { scheme }, text: '' }
    },
  }),
  operation({
    name: 'whoami',
    description: 'print the identities of this session',
    async run({ zk, signal }) {
      const identities = await zk.whoAmI({ signal })
      const lines = identities.map(({ authScheme, user }) => `${authScheme}: ${user}`)
      return { value: identities, text: ['Auth scheme: User', ...lines].join('\n') }
    },
  }),
]
