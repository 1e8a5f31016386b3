// An app whose providers report their hooks. A task and a hook wait for requests, so the test can look at each phase.

import { EventEmitter, once } from 'node:events'
import { Controller, Get, Global, Injectable, Module, Param, Sse } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { FastifyAdapter } from '@nestjs/platform-fastify'
import { HealthCheckService, TerminusModule } from '@nestjs/terminus'
import { WebSocketGateway } from '@nestjs/websockets'
import { Conclave, ConclaveHealthIndicator, ConclaveModule, QueueHandler } from 'conclave/nestjs'
import { NEVER, startWith } from 'rxjs'

const say = (line: string): void => void process.stdout.write(`> ${line}\n`)
const gates = new EventEmitter()
const waitAt = (gate: string): Promise<unknown> => (say(`${gate} waits`), once(gates, gate))

@Injectable()
class Database {
  constructor(private readonly cluster: Conclave) {}

  async onApplicationShutdown(): Promise<void> {
    await this.cluster.queue('log').add('line', null)
    say('still connected')
  }
}

@Global()
@Module({ providers: [Database] })
class DatabaseModule {}

@WebSocketGateway()
class Gateway {}

@Controller()
class Shop {
  constructor(
    private readonly cluster: Conclave,
    private readonly health: HealthCheckService,
    private readonly indicator: ConclaveHealthIndicator,
  ) {}

  @Get('health') ready() {
    return this.health.check([() => this.indicator.isReady(), () => this.indicator.isConnected('hub')])
  }

  @Get('open/:gate') open(@Param('gate') gate: string): void {
    gates.emit(gate)
  }

  @Sse('events') events() {
    return NEVER.pipe(startWith({ data: 'hello' }))
  }

  @QueueHandler('mails')
  async send(): Promise<void> {
    await waitAt('task')
    say('task finished')
  }

  async onApplicationBootstrap(): Promise<void> {
    await this.cluster.queue('mails').add('send', null)
    // @ts-expect-error The connection has its full type.
    void (() => this.cluster.lock(1))
    say('bootstrapped')
  }

  async onModuleDestroy(): Promise<void> {
    await this.cluster.close()
    say('destroyed')
  }

  async beforeApplicationShutdown(signal: string): Promise<void> {
    await waitAt(signal)
  }
}

@Module({
  imports: [
    ConclaveModule.forRoot({ drainTimeoutMs: 3_600_000 }),
    DatabaseModule,
    TerminusModule.forRoot({ gracefulShutdownTimeoutMs: 100 }),
  ],
  controllers: [Shop],
  providers: [Gateway],
})
class AppModule {}

async function main(): Promise<void> {
  const app = await (process.argv[2] === 'fastify'
    ? NestFactory.create(AppModule, new FastifyAdapter())
    : NestFactory.create(AppModule))
  app.enableShutdownHooks()
  await app.listen(0, '127.0.0.1')
  process.stdout.write(`listening on ${await app.getUrl()}\n`)
}
void main()
