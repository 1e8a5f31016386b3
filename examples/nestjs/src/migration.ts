import { Injectable } from '@nestjs/common'
import { Conclave } from 'conclave/nestjs'
import { Database } from './database.js'

@Injectable()
export class Migration {
  constructor(
    private readonly database: Database,
    private readonly cluster: Conclave,
  ) {}

  async onModuleInit(): Promise<void> {
    await this.cluster.lock('migrate').withLock(() => this.migrate())
  }

  private async migrate(): Promise<void> {
    if ((await this.database.rows('migrations')).length > 0) return
    await this.database.insert('prices', { product: 'tea', cents: 300 })
    await this.database.insert('migrations', { version: 1 })
  }
}
