import 'reflect-metadata'
import { Controller, Inject, Module, Param, Post } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { connectCluster } from 'conclave'
import { CLUSTER, MailQueue } from './mail-queue.js'
import { Mailer } from './mailer.js'

@Controller('mails')
class MailController {
  constructor(@Inject(MailQueue) private readonly queue: MailQueue) {}

  @Post(':to')
  async add(@Param('to') to: string): Promise<{ id: string }> {
    return { id: await this.queue.add({ to }) }
  }
}

const connect = process.env.CONCLAVE_CONNECT ?? 'embedded:./data'

@Module({
  controllers: [MailController],
  providers: [
    Mailer,
    MailQueue,
    { provide: CLUSTER, useFactory: () => connectCluster({ defaults: '0.10', connect }) },
  ],
})
class AppModule {}

const app = await NestFactory.create(AppModule, { logger: ['error', 'warn'] })
app.enableShutdownHooks()
await app.listen(process.env.PORT ?? 3000, '127.0.0.1')
console.log(`listening on ${await app.getUrl()}`)
