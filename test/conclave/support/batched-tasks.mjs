import { batched } from 'conclave'

export const count = batched(rows => rows.map(() => rows.length), { waitMs: 3_600_000 })
