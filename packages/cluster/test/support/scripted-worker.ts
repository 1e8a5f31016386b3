import type { Clock, Endpoint, Network } from '@conclave/core'
import type { ServiceInstance } from '@conclave/discovery'
import type { HostProcess, SharedSession, Testimony } from '../../src/base/members/member-process.ts'
import type { HeldJobs, LeaderMessage } from '../../src/base/link/messages.ts'
import type { NodeReport } from '../../src/base/members/node-report.ts'
import { WorkerLink } from '../../src/base/link/worker-link.ts'

/** A worker with real links that does only what the test says. */
export class ScriptedWorker {
  readonly id: string
  /** Everything that leaders have sent, in order. */
  readonly messages: LeaderMessage[] = []
  slots = 1
  held: HeldJobs = []
  session: SharedSession = { sessionId: '0x1', sessionPassword: '' }
  /** What this worker says as a witness. */
  testify: (process: HostProcess) => Testimony = () => 'none'
  link: WorkerLink | undefined

  constructor(id: string) {
    this.id = id
  }

  get endpoint(): Endpoint {
    return { host: this.id, port: 1 }
  }

  /** For `Leader.workerAdded`. */
  get instance(): ServiceInstance {
    const { host: address, port } = this.endpoint
    const place = { address, port, sslPort: null, tags: [], zone: null, weight: 1 }
    return { ...place, serviceName: 'workers', id: this.id, payload: null, registeredAtMs: 0, status: 'up' }
  }

  /** Accepts leaders, here or at another address. */
  async listen({ clock, network }: { clock: Clock; network: Network }, at = this.endpoint): Promise<void> {
    await network.listen(at, connection => {
      this.link = new WorkerLink(
        {
          clock,
          connection,
          workerId: this.id,
          incarnation: this.id,
          session: () => this.session,
          testify: process => this.testify(process),
        },
        {
          onLeader: () => ({
            incarnation: this.id,
            credentials: this.session,
            slots: this.slots,
            tasks: ['tasks#work'],
            labels: [],
            held: this.held,
            sentAt: [clock.nowMs(), clock.wallMs()],
          }),
          onObserver: send => {
            send({ nodeId: this.id } as NodeReport)
            return () => {}
          },
          onVisitor: () => ({ tasks: [], onMessage: () => {}, onClose: () => {} }),
          onOpen: () => {},
          onMessage: message => this.messages.push(message),
          onClose: () => {},
        },
      )
    })
  }

  /** The indexes of all assigned tasks. */
  get assigned(): readonly number[] {
    return this.messages.flatMap(message =>
      message.type === 'assign' ? message.items.map(([index]) => index) : [],
    )
  }

  /** Sends the result of a first attempt. */
  finish(jobId: string, index: number): void {
    this.link!.send({ type: 'results', jobId, items: [[index, 1, 'succeeded', 1]] }, [String(index)])
  }

  /** Lets a task fail for good. */
  fail(jobId: string, index: number): void {
    const error = JSON.stringify({ name: 'UnrecoverableError', message: 'no' })
    this.link!.send({ type: 'results', jobId, items: [[index, 1, 'unrecoverable', 1]] }, [error])
  }
}
