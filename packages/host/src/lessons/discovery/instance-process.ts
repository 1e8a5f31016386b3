import { fork, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { ConclaveError, deferred } from '@conclave/core'
import type { DiscoveryView } from '@conclave/gateway'
import { builtProgram } from '../../base/built-module.ts'
import type { InstanceSettings } from './lesson-instance.ts'

/** Runs the program `lesson-instance.ts`. */
export class InstanceProcess {
  readonly id: string
  readonly #child: ChildProcess
  readonly #url = deferred<string>()
  readonly #ended: Promise<void>
  #state: DiscoveryView['instances'][number]['state'] = 'starting'

  constructor(settings: InstanceSettings, onChange: () => void) {
    this.id = settings.id
    this.#child = fork(fileURLToPath(builtProgram('lesson-instance')), [JSON.stringify(settings)], {
      stdio: ['ignore', process.stderr.fd, process.stderr.fd, 'ipc'],
    })
    this.#child.once('message', url => {
      if (this.#state === 'starting') this.#state = 'up'
      this.#url.resolve(url as string)
      onChange()
    })
    const onEnd = (): void => {
      this.#state = 'dead'
      const message = `instance ${this.id} has died at its start: start the lesson again`
      this.#url.reject(new ConclaveError(message, { code: 'LESSON_DIED' }))
      onChange()
    }
    this.#ended = once(this.#child, 'exit').then(onEnd, onEnd)
    // Nobody waits for the address of an instance that comes later.
    this.#url.promise.catch(() => {})
  }

  get state(): DiscoveryView['instances'][number]['state'] {
    return this.#state
  }

  /** Resolves when the instance serves and is registered. */
  get url(): Promise<string> {
    return this.#url.promise
  }

  /** Resolves when the process has ended. */
  kill(): Promise<void> {
    this.#state = 'dead'
    this.#child.kill('SIGKILL')
    return this.#ended
  }
}
