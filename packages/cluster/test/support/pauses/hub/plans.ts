import type { Fault } from './faults.ts'

/** Time and requests count from the previous fault, or from the first add. */
export type Trigger =
  | { readonly afterMs: number }
  | { readonly process: string; readonly number: number; readonly side: 'before' | 'after' }

export interface Step {
  readonly trigger: Trigger
  readonly fault: Fault
}

/** All that decides a run. */
export interface Plan {
  readonly story: string
  readonly hubs: 1 | 3
  readonly answerMs: number
  readonly seed: number
  readonly steps: readonly Step[]
}

/** For example `keys,1,400,7,hub.12.before:hub.crash.3000,500:a.cutOff.20000`. */
export function formatPlan({ story, hubs, answerMs, seed, steps }: Plan): string {
  const textOf = ({ trigger, fault: { target, kind, forMs } }: Step) => {
    const when =
      'afterMs' in trigger ? trigger.afterMs : `${trigger.process}.${trigger.number}.${trigger.side}`
    return `${when}:${target}.${kind}.${forMs}`
  }
  return [story, hubs, answerMs, seed, ...steps.map(textOf)].join()
}

export function parsePlan(text: string): Plan {
  const [story, hubs, answerMs, seed, ...steps] = text.split(',')
  const stepOf = (step: string) => {
    const [[process, number, side], [target, kind, forMs]] = step.split(':').map(part => part.split('.'))
    const trigger = side === undefined ? { afterMs: +process } : { process, number: +number, side }
    return { trigger, fault: { target, kind, forMs: +forMs } }
  }
  return { story, hubs: +hubs, answerMs: +answerMs, seed: +seed, steps: steps.map(stepOf) } as Plan
}
