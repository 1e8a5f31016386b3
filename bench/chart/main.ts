// Draws the first table of docs/performance.md: `npm run bench -- chart`.

import { readFileSync, writeFileSync } from 'node:fs'
import { ratioChart, ratiosIn } from './ratio-chart.ts'

const IMAGE = 'docs/images/peer-ratios.svg'

writeFileSync(IMAGE, ratioChart(ratiosIn(readFileSync('docs/performance.md', 'utf8'))))
console.log(`Chart: ${IMAGE}`)
