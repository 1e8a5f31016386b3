import { hostname } from 'node:os'
import { NoNodeError, type ZooKeeper } from '@conclave/client'
import { describeChanges, isJsonText, parseJsonText, type Grant } from '@conclave/core'
import { Config, listConfigs, withRejections, type ConfigVersion as StoredVersion } from '@conclave/recipes'
import { z } from 'zod'
import {
  ConfigChange,
  ConfigName,
  Configs,
  ConfigVersion,
  NewConfigValue,
  RollbackQuery,
} from '../contract/config.ts'
import { HttpError } from '../http/problem.ts'
import { route, type Route } from '../http/route.ts'

const MAX_ZNODES = 1_000

/** Operations on the configuration that programs share. */
export function configRoutes(zk: ZooKeeper): readonly Route[] {
  const authorOf = ({ name, isUnnamed }: Grant): string => (isUnnamed ? `dashboard@${hostname()}` : name)
  return [
    route({
      method: 'GET',
      path: '/config',
      summary: 'List the configurations',
      result: Configs,
      async handle() {
        const { configs, isComplete } = await listConfigs(zk, { maxZnodes: MAX_ZNODES })
        const listed = await withRejections(zk, configs)
        return { configs: listed.map(each => ({ ...each, version: hex(each.version) })), isComplete }
      },
    }),
    route({
      method: 'GET',
      path: '/config/value',
      summary: 'Read the present value of a configuration',
      request: { query: ConfigName },
      result: ConfigVersion,
      async handle({ query: { name }, signal }) {
        const config = new Config(zk, name)
        const current = await config.get({ signal })
        if (current === null) throw new HttpError(404, `there is no configuration '${name}'`)
        return { ...encodeVersion(current), isRounded: await isRounded(zk, config.path, current) }
      },
    }),
    route({
      method: 'GET',
      path: '/config/history',
      summary: 'List the versions of a configuration with their changes, the newest first',
      request: { query: ConfigName },
      result: z.array(ConfigChange),
      async handle({ query: { name }, signal }) {
        const config = new Config(zk, name)
        const versions = await config.history({ signal })
        const isLatestRounded = versions[0] && (await isRounded(zk, config.path, versions[0]))
        return versions.map((each, i) => ({
          ...encodeVersion(each),
          isRounded: i === 0 ? isLatestRounded : undefined,
          changes: describeChanges(versions[i + 1]?.value, each.value),
        }))
      },
    }),
    route({
      method: 'PUT',
      path: '/config/value',
      summary: 'Store a configuration',
      request: { query: ConfigName, body: NewConfigValue },
      takesBack: ConfigVersion,
      result: ConfigVersion,
      async handle({ query: { name }, body: { value, expectedVersion }, grant, signal }) {
        const version = typeof expectedVersion === 'string' ? BigInt(expectedVersion) : expectedVersion
        const config = new Config(zk, name, { author: authorOf(grant) })
        return encodeVersion(await config.set(value, { expectedVersion: version, signal }))
      },
    }),
    route({
      method: 'POST',
      path: '/config/rollback',
      summary: 'Store an old value of a configuration again, as a new version',
      request: { query: RollbackQuery },
      result: ConfigVersion,
      async handle({ query: { name, version }, grant, signal }) {
        const old = version === undefined ? undefined : BigInt(version)
        const config = new Config(zk, name, { author: authorOf(grant) })
        return encodeVersion(await config.rollback(old, { signal }))
      },
    }),
  ]
}

/** Whether the parsed value differs from its text. A client that stored it again would change a number. */
async function isRounded(zk: ZooKeeper, path: string, { version }: StoredVersion): Promise<true | undefined> {
  const found = await zk.getData(path).catch((error: unknown) => {
    if (!(error instanceof NoNodeError)) throw error
  })
  if (found?.stat.mzxid !== version) return undefined
  const text = String(found.data)
  try {
    parseJsonText(text, path)
    return undefined
  } catch {
    return isJsonText(text) || undefined
  }
}

function encodeVersion({ version, author, ...rest }: StoredVersion): ConfigVersion {
  return { ...rest, version: hex(version), author: author ?? null }
}

function hex(version: bigint): string {
  return `0x${version.toString(16)}`
}
