import { Module } from '@nestjs/common'
import { ScheduleModule } from '@nestjs/schedule'
import { TerminusModule } from '@nestjs/terminus'
import { ConclaveModule } from 'conclave/nestjs'
import { ChatGateway } from './chat.gateway.js'
import { Database } from './database.js'
import { HealthController } from './health.controller.js'
import { Jobs } from './jobs.js'
import { MailsController } from './mails.controller.js'
import { Migration } from './migration.js'
import { PricesController } from './prices.controller.js'

@Module({
  imports: [
    ConclaveModule.forRoot(),
    // Runs the methods with @Cron and @Interval.
    ScheduleModule.forRoot(),
    TerminusModule.forRoot({ gracefulShutdownTimeoutMs: 1_000 }),
  ],
  controllers: [HealthController, MailsController, PricesController],
  providers: [ChatGateway, Database, Jobs, Migration],
})
export class AppModule {}
