import { setTimeout } from 'node:timers/promises'
import { Controller, Param, Post } from '@nestjs/common'
import { Conclave, QueueHandler } from 'conclave/nestjs'
import { Database } from './database.js'

@Controller('mails')
export class MailsController {
  constructor(
    private readonly database: Database,
    private readonly cluster: Conclave,
  ) {}

  @Post(':to')
  async add(@Param('to') to: string): Promise<void> {
    await this.cluster.queue('mails').add('send', to)
  }

  @QueueHandler('mails', { concurrency: 20 })
  async send(to: string): Promise<void> {
    await setTimeout(1_000) // stands for a mail server
    await this.database.insert('mails', { to })
  }
}
