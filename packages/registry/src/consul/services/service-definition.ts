import { factsFromConsul, type CheckDescription, type DurableRegistry } from '@conclave/discovery'
import { Refusal } from '../../http/refusal.ts'
import type { Caller } from '../api/caller.ts'
import { Fields, isEmpty } from '../api/fields.ts'
import { checkOf } from './check-definition.ts'
import type { ConsulExtras } from './consul-extras.ts'

const MAX_UINT16 = 65_535

export type ServiceDefinition = Parameters<DurableRegistry['register']>[0] & {
  readonly checks: readonly CheckDescription[]
}

/** Reads the body of `agent/service/register`. Consul's default address is that of the agent on the client's host. */
export function serviceOf(body: unknown, caller: Caller): ServiceDefinition {
  const fields = new Fields(body)
  const serviceName = fields.text('Name')
  if (serviceName === undefined) throw new Refusal(400, 'Missing service name')
  const id = fields.text('ID') ?? serviceName
  const weights = new Fields(fields.take('Weights') ?? {}, 'Weights')
  const weight = weights.count('Passing', MAX_UINT16)
  const consul: ConsulExtras = {
    host: caller.host,
    warningWeight: weight === undefined ? undefined : (weights.count('Warning', MAX_UINT16) ?? 0),
    enableTagOverride: fields.boolean('EnableTagOverride') || undefined,
    taggedAddresses: taggedAddressesOf(fields.take('TaggedAddresses')),
  }
  const definition = {
    serviceName,
    id,
    address: fields.text('Address') ?? caller.address,
    port: fields.count('Port', MAX_UINT16),
    tags: fields.texts('Tags'),
    meta: fields.textsByName('Meta'),
    checks: checksOf(fields, id, serviceName),
    extras: { consul },
  }
  const connect = new Fields(fields.take('Connect') ?? {}, 'Connect')
  // Even an empty object asks for a proxy.
  if (connect.take('SidecarService') !== undefined)
    throw connect.mistake('SidecarService', 'is not supported')
  connect.refuseRest()
  weights.refuseRest()
  fields.refuseRest()
  const stated = factsFromConsul(definition)
  return { ...definition, ...stated, weight: weight ?? stated.weight }
}

function checksOf(fields: Fields, serviceId: string, serviceName: string): CheckDescription[] {
  const listed = fields.list('Checks').map((check, n) => ({ check, place: `Checks[${n}]` }))
  const all = [{ check: fields.take('Check'), place: 'Check' }, ...listed].filter(
    ({ check }) => !isEmpty(check),
  )
  return all.map(({ check, place }, n) =>
    checkOf(new Fields(check, place), {
      id: all.length === 1 ? `service:${serviceId}` : `service:${serviceId}:${n + 1}`,
      name: `Service '${serviceName}' check`,
    }),
  )
}

/** Other clients read them with fixed types, so a wrong type would spoil the answers about the whole service. */
function taggedAddressesOf(value: unknown): object | undefined {
  if (isEmpty(value)) return undefined
  const tagged = new Fields(value, 'TaggedAddresses')
  return Object.fromEntries(
    Object.keys(value as object).map(tag => {
      const fields = new Fields(tagged.take(tag), `TaggedAddresses.${tag}`)
      return [tag, { Address: fields.text('Address') ?? '', Port: fields.count('Port', MAX_UINT16) ?? 0 }]
    }),
  )
}
