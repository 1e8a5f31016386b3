import { appendFile, mkdir, readFile } from 'node:fs/promises'
import { Injectable } from '@nestjs/common'

/** Stands for your database. Each table is a file in the folder `data`, with one row per line. */
@Injectable()
export class Database {
  async insert(table: string, row: object): Promise<void> {
    await mkdir('data', { recursive: true })
    await appendFile(`data/${table}`, `${JSON.stringify(row)}\n`)
  }

  async rows<Row>(table: string): Promise<Row[]> {
    const text = await readFile(`data/${table}`, 'utf8').catch((error: NodeJS.ErrnoException) => {
      if (error.code === 'ENOENT') return ''
      throw error
    })
    const lines = text.split('\n').slice(0, -1)
    return lines.map(line => JSON.parse(line) as Row)
  }
}
