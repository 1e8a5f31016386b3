import type { Instance } from '@conclave/gateway'
import type { JSX } from 'preact'
import { Failure } from '../frame/failure.tsx'
import { count, duration, number } from '../frame/format.ts'
import { useParameter } from '../frame/use-parameters.ts'
import { useNames } from '../live/names.ts'
import { url } from '../live/url.ts'
import { useAction } from '../live/use-action.ts'
import { isResting, isUp, type ShownInstance, type ShownService } from './gone-instances.ts'

interface ServiceTableProps {
  readonly total: number
  readonly services: readonly ShownService[]
  readonly onWritten: () => void
}

/** All services, and the instances of the selected one. */
export function ServiceTable({ total, services, onWritten }: ServiceTableProps): JSX.Element {
  const [selected, select] = useParameter('service')
  const service = services.find(({ name }) => name === selected) ?? services[0]
  return (
    <section>
      <div class="section-head">
        <h2>Services</h2>
        {total > services.length && (
          <span class="note">
            the first {number(services.length)} of {number(total)}
          </span>
        )}
      </div>
      {service === undefined ? (
        <p class="note">
          Register a program: <code class="box">npx conclave services register web -p 8080 -- ./web</code>
        </p>
      ) : (
        <>
          <table>
            <thead>
              <tr>
                <th>Name</th>
                <th>Instances</th>
                <th class="right">Up</th>
              </tr>
            </thead>
            <tbody>
              {services.map(each => (
                <tr key={each.name}>
                  <td>
                    <button class="pick" aria-pressed={each === service} onClick={() => select(each.name)}>
                      {each.name}
                    </button>
                  </td>
                  <td>
                    <Cells instances={each.instances} />
                  </td>
                  <td class="right">
                    {number(each.instances.filter(isUp).length)} of {number(each.instances.length)}
                  </td>
                </tr>
              ))}
            </tbody>
          </table>
          <Instances key={service.name} service={service} onWritten={onWritten} />
        </>
      )}
    </section>
  )
}

/** One square for each instance. The numbers beside them say the same. */
function Cells({ instances }: { readonly instances: readonly ShownInstance[] }): JSX.Element {
  return (
    <div class="cells" aria-hidden="true">
      {instances.map(each => (
        <i key={each.id} class={each.goneAtMs !== undefined ? 'down' : isUp(each) ? '' : 'out'} />
      ))}
    </div>
  )
}

interface InstancesProps {
  readonly service: ShownService
  readonly onWritten: () => void
}

/** The instances, each with a button that takes it out of service or puts it back. */
function Instances({ service, onWritten }: InstancesProps): JSX.Element {
  const { isBusy, failure, act } = useAction()
  const { name, instances, instanceCount } = service
  const names = useNames()
  const nameOf = ({ id }: Instance): string => names.find(`${name}/${id}`)?.name ?? id
  const setStatus = (id: string, status: Instance['status']): void => {
    const path = url`/services/${name}/instances/${id}/status`
    act('PUT', path, { body: { status }, onDone: onWritten })
  }
  const isWhole = instances.length >= instanceCount
  return (
    <>
      <div class="section-head sub">
        <h3>{name}</h3>
        <span class="note">
          {isWhole ? '' : `the first ${number(instances.length)} of `}
          {count(instanceCount, 'instance')}
        </span>
      </div>
      <table>
        <thead>
          <tr>
            <th>Instance</th>
            <th>Address</th>
            <th>Status</th>
            <th class="right wide">Weight</th>
            <th class="right wide">Listed for</th>
            <th class="right writes">Maintenance</th>
          </tr>
        </thead>
        <tbody>
          {instances.map(each => (
            <tr key={each.id}>
              <td class="mono name" title={each.id}>
                {nameOf(each)}
              </td>
              <td class="mono">{addressOf(each)}</td>
              <td>
                <Status instance={each} />
              </td>
              <td class="right wide">{each.weight}</td>
              <td class="right wide">{duration(Math.max(0, Date.now() - each.registeredAtMs))}</td>
              <td class="right writes">
                {each.goneAtMs === undefined && (
                  <button
                    class="btn small"
                    disabled={isBusy}
                    aria-label={`${isResting(each) ? 'Put back' : 'Take out'} ${nameOf(each)}`}
                    onClick={() => setStatus(each.id, isResting(each) ? 'up' : 'outOfService')}
                  >
                    {isResting(each) ? 'Put back' : 'Take out'}
                  </button>
                )}
              </td>
            </tr>
          ))}
        </tbody>
      </table>
      <Failure reason={failure} />
    </>
  )
}

function Status({ instance }: { readonly instance: ShownInstance }): JSX.Element {
  const { goneAtMs } = instance
  if (goneAtMs !== undefined)
    return <span class="chip dead">gone for {duration(Math.max(1_000, Date.now() - goneAtMs))}</span>
  return isUp(instance) ? (
    <>up</>
  ) : (
    <span class="chip">{instance.isFailing ? 'failing' : 'in maintenance'}</span>
  )
}

function addressOf({ address, port, sslPort }: Instance): string {
  const usedPort = sslPort ?? port
  if (usedPort === null) return address
  return address.includes(':') ? `[${address}]:${usedPort}` : `${address}:${usedPort}`
}
