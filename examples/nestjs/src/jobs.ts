import { Injectable } from '@nestjs/common'
import { Cron, Interval } from '@nestjs/schedule'
import { OncePerCluster } from 'conclave/nestjs'
import { Database } from './database.js'

@Injectable()
export class Jobs {
  constructor(private readonly database: Database) {}

  @OncePerCluster()
  @Cron('*/5 * * * * *')
  async report(): Promise<void> {
    await this.database.insert('reports', { atMs: Date.now() })
  }

  @OncePerCluster()
  @Interval(10_000)
  async cleanUp(): Promise<void> {
    await this.database.insert('cleanups', { atMs: Date.now() })
  }
}
