import type { Configs } from '@conclave/gateway'
import type { JSX } from 'preact'
import { duration, number } from '../frame/format.ts'
import { useParameter } from '../frame/use-parameters.ts'
import { ConfigHistory } from './config-history.tsx'

interface ConfigTableProps extends Configs {
  readonly onWritten: () => void
}

/** All configurations, and the history of the selected one. */
export function ConfigTable({ configs, isComplete, onWritten }: ConfigTableProps): JSX.Element {
  const [selected, select] = useParameter('config')
  const config = configs.find(({ name }) => name === selected) ?? configs[0]
  return (
    <section class="sub">
      <div class="section-head">
        <h2>Configuration</h2>
        {!isComplete && <span class="note">too many to list all</span>}
      </div>
      {config === undefined ? (
        <p class="note">
          Share a value: <code class="box">npx conclave config set app/limits maxUsers=200</code>
        </p>
      ) : (
        <>
          <table>
            <thead>
              <tr>
                <th>Name</th>
                <th class="right">Changed</th>
              </tr>
            </thead>
            <tbody>
              {configs.map(each => (
                <tr key={each.name}>
                  <td>
                    <button class="pick" aria-pressed={each === config} onClick={() => select(each.name)}>
                      {each.name}
                    </button>
                    {each.rejections && (
                      <span class="failure"> rejected by {number(each.rejections.count)}</span>
                    )}
                  </td>
                  <td class="right">{since(each.timeMs)}</td>
                </tr>
              ))}
            </tbody>
          </table>
          <ConfigHistory
            key={config.name}
            name={config.name}
            version={config.version}
            rejections={config.rejections}
            onWritten={onWritten}
          />
        </>
      )}
    </section>
  )
}

function since(timeMs: number): string {
  return `${duration(Math.max(0, Date.now() - timeMs))} ago`
}
