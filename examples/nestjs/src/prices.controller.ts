import { Controller, Get, Param, ParseIntPipe, Put } from '@nestjs/common'
import { Conclave } from 'conclave/nestjs'
import { Database } from './database.js'

type Price = { product: string; cents: number }

@Controller('prices')
export class PricesController {
  private cache: Promise<Price[]> | undefined

  constructor(
    private readonly database: Database,
    private readonly cluster: Conclave,
  ) {}

  async onModuleInit(): Promise<void> {
    const clear = () => (this.cache = undefined)
    await this.cluster.topic('prices').subscribe(clear, { onMissed: clear })
  }

  @Get(':product')
  async get(@Param('product') product: string): Promise<Price | undefined> {
    this.cache ??= this.database.rows<Price>('prices')
    return (await this.cache).findLast(price => price.product === product)
  }

  @Put(':product/:cents')
  async set(@Param('product') product: string, @Param('cents', ParseIntPipe) cents: number): Promise<void> {
    await this.database.insert('prices', { product, cents })
    this.cache = undefined
    await this.cluster.topic('prices').publish(product)
  }
}
