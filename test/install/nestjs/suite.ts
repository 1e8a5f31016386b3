// A user's tests. They run in Jest, and in the test runner of Node.js.

import assert from 'node:assert/strict'
import { Inject, Injectable, Module, Scope, type ModuleMetadata } from '@nestjs/common'
import { Cron, Interval, ScheduleModule, SchedulerRegistry, Timeout } from '@nestjs/schedule'
import { Test } from '@nestjs/testing'
import {
  Conclave,
  ConclaveHealthIndicator,
  ConclaveModule,
  OncePerCluster,
  QueueHandler,
} from 'conclave/nestjs'
import { eventually, testCluster } from 'conclave/testing'

declare const test: (title: string, body: () => Promise<void>) => void

const PATIENT = { timeoutMs: 60_000 }

@Injectable()
class Mailer {
  readonly sent: string[] = []

  @QueueHandler('mails', { concurrency: 2 })
  send(to: string): void {
    this.sent.push(to)
  }

  @QueueHandler('mails', { task: 'bounce' })
  onBounce(to: string): string {
    return `${to} bounced`
  }
}

class FancyMailer extends Mailer {}

@Module({ imports: [ConclaveModule.forRoot()], providers: [FancyMailer] })
class AppModule {}

async function start(connect: string, { imports = [], providers = [] }: ModuleMetadata) {
  const all = [ScheduleModule.forRoot(), ConclaveModule.forRoot({ connect }), ...imports]
  const module = await Test.createTestingModule({ imports: all, providers }).compile()
  return module.init().catch(async (error: unknown) => {
    assert.equal(module.get(Conclave).zk.state, 'closed')
    throw error
  })
}

test('a test cluster replaces the connection, and stays open', async () => {
  const local = await testCluster()
  const module = await Test.createTestingModule({ imports: [AppModule] })
    .overrideProvider(Conclave)
    .useValue(local.cluster)
    .compile()
  await module.init()
  await local.cluster.queue('mails').add('send', 'ada', { delayMs: 86_400_000 })
  await local.skipAll()
  await local.settle()
  assert.equal(module.get(FancyMailer).sent.join(), 'ada')
  assert.equal(await (await local.cluster.queue('mails').add('bounce', 'bob')).result(), 'bob bounced')
  await module.close()
  assert.equal(local.cluster.zk.state, 'connected')
  await local.close()
})

test('forRootAsync opens a connection, which the indicator follows and the module closes', async () => {
  const local = await testCluster()
  @Module({ providers: [{ provide: 'url', useValue: local.connect }], exports: ['url'] })
  class Settings {}
  const useFactory = async (connect: string) => ({ connect })
  const imports = [ConclaveModule.forRootAsync({ imports: [Settings], inject: ['url'], useFactory })]
  const module = await (await Test.createTestingModule({ imports }).compile()).init()
  const [{ zk }, health] = [module.get(Conclave), module.get(ConclaveHealthIndicator)]
  const during: string[] = []
  zk.on('state', ({ state }) => {
    if (state === 'suspended')
      during.push(health.isReady().conclave.status, health.isConnected('hub').hub.status)
  })
  local.server.dropConnections()
  await eventually(() => during.length > 0 && health.isConnected().conclave.status === 'up', PATIENT)
  assert.equal(during.slice(0, 2).join(), 'up,down')
  await module.close()
  assert.equal(zk.state, 'closed')
  await local.close()
})

test('a tick runs in one of three apps, and a direct call always runs', async () => {
  const local = await testCluster()
  const runs: string[] = []
  @Injectable()
  class Jobs {
    @OncePerCluster()
    @Cron('0 0 1 1 *', { name: 'above', timeZone: 'Asia/Kolkata' })
    above(): void {
      runs.push('above')
    }

    @Cron('0 0/6 1 1 *', { name: 'below', utcOffset: 90 })
    @OncePerCluster('shop/below')
    below(): void {
      runs.push('below')
    }

    @Interval(50)
    @OncePerCluster()
    often(): void {}

    onModuleInit(): void {
      this.above()
    }
  }
  const apps = []
  for (let i = 0; i < 3; i++) apps.push(await start(local.connect, { providers: [Jobs] }))
  apps[0]!.get(Jobs).below()
  assert.equal(runs.splice(0).join(), 'above,above,above,below')
  for (const app of apps)
    for (const job of app.get(SchedulerRegistry).getCronJobs().values()) await job.fireOnTick()
  await eventually(() => local.cluster.zk.exists('/ticks/Jobs.often').then(Boolean), PATIENT)
  for (const app of apps) await app.close()
  assert.equal(runs.sort().join(), 'above,below')
  const [[timeMs]] = JSON.parse(String((await local.cluster.zk.getData('/ticks/shop/below')).data)).claims
  assert.match(new Date(timeMs).toISOString(), /T(04|10|16|22):30:00/)
  await local.close()
})

test('two calls of close wait for the running task, and a closed app starts no worker', async () => {
  const local = await testCluster()
  const log: string[] = []
  let finishTask!: () => void
  class Slow {
    @QueueHandler('slow') async run(): Promise<void> {
      await new Promise<void>(resolve => ((finishTask = resolve), log.push('started')))
      log.push('finished')
    }
    onModuleDestroy(): void {
      log.push('destroyed')
    }
  }
  const app = await start(local.connect, { providers: [Slow] })
  await local.cluster.queue('slow').add('run', null)
  await eventually(() => log.length > 0, PATIENT)
  const closing = Promise.all([app.close(), app.close()])
  await local.cluster.zk.exists('/')
  finishTask()
  await closing
  assert.equal(log.slice(0, 3).join(), 'started,finished,destroyed')

  const imports = [ConclaveModule.forRoot({ connect: local.connect })]
  const closed = await Test.createTestingModule({ imports, providers: [Slow] }).compile()
  await closed.close()
  await closed.init()
  await local.close()
})

test('a mistake stops the start with one sentence', async () => {
  const local = await testCluster()
  class NoTimer {
    @OncePerCluster() @Timeout(1) run(): void {}
  }
  class SameName {
    @OncePerCluster('job') @Interval(9_000) one(): void {}
    @OncePerCluster('job') @Interval(9_000) two(): void {}
  }
  @Injectable({ scope: Scope.REQUEST })
  class PerRequest {
    @QueueHandler('mails') send(): void {}
  }
  class OtherOptions {
    constructor(@Inject(Conclave) readonly cluster: Conclave) {}
    @QueueHandler('mails', { concurrency: 3 }) resend(): void {}
  }
  const mistakes: [ModuleMetadata, RegExp][] = [
    [{ providers: [NoTimer] }, /NoTimer.run .* needs either @Cron or @Interval/],
    [{ providers: [SameName] }, /two methods .* 'job'/],
    [{ providers: [PerRequest] }, /PerRequest.send .* must be a singleton/],
    [{ providers: [Mailer, FancyMailer] }, /FancyMailer.send is a second handler/],
    [{ providers: [Mailer, OtherOptions] }, /OtherOptions.resend sets another concurrency/],
    [{ imports: [ConclaveModule.forRoot()] }, /only once/],
  ]
  for (const [metadata, message] of mistakes) await assert.rejects(start(local.connect, metadata), message)
  const imports = [ConclaveModule.forRoot({ closeOnSignal: true } as object)]
  await assert.rejects(Test.createTestingModule({ imports }).compile(), /call app.enableShutdownHooks/)
  await local.close()
})
