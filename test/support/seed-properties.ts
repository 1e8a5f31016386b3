// By default, fast-check takes its seed from the clock, so a local run would differ from CI.

import fc from 'fast-check'
import { FIRST_SEED } from './seeds.ts'

fc.configureGlobal({ seed: FIRST_SEED })
