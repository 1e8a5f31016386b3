import { describe, expect, it } from 'vitest'
import { DeathMachine, type DeathEffect, type DeathEvent } from '../../../src/base/death/death-machine.ts'
import type { ProbeAnswer } from '../../../src/base/link/probe.ts'
import type { Testimony } from '../../../src/base/members/member-process.ts'

/** Runs a case about process `p1` of node `n` to its verdict. The last answer and the last testimony repeat. */
function conclude(answers: ProbeAnswer[], testimonies: Testimony[]): { verdict: string; nowMs: number } {
  const machine = new DeathMachine({ nodeId: 'n', incarnation: 'p1' })
  const next = <T>(list: T[]): T => (list.length > 1 ? list.shift()! : list[0]!)
  let nowMs = 0
  let event: DeathEvent = { type: 'unlinked' }
  for (;;) {
    const effect: DeathEffect | undefined = machine.step({ ...event, nowMs })[0]
    machine.validate()
    if (effect?.type === 'concluded') return { verdict: effect.verdict, nowMs }
    if (effect?.type === 'probe') event = { type: 'answered', answer: next(answers) }
    else if (effect?.type === 'ask') event = { type: 'testified', testimony: next(testimonies) }
    else [event, nowMs] = [{ type: 'woke' }, machine.wakeAtMs!]
  }
}

const cut: ProbeAnswer = { type: 'cut' }
const refused: ProbeAnswer = { type: 'refused' }

describe('death machine', () => {
  it.each<[string, ProbeAnswer, string]>([
    ['a port that refuses connections', refused, 'suspected'],
    ['another node at the port', { type: 'node', nodeId: 'm', incarnation: 'p2' }, 'suspected'],
    ['a new process of the same node', { type: 'node', nodeId: 'n', incarnation: 'p2' }, 'suspected'],
    ['a port that ends every connection', cut, 'unknown'],
    ['a host that does not answer', { type: 'unknown', reason: 'no answer' }, 'unknown'],
  ])('%s - only a witness decides between life and death', (_what, answer, withoutWitness) => {
    const verdictWith = (testimony: Testimony): string => conclude([answer], [testimony]).verdict
    expect([verdictWith('gone'), verdictWith('running'), verdictWith('none')]).toEqual([
      'dead',
      'alive',
      withoutWitness,
    ])
  })

  it('a process that answers - is alive, whatever a witness would say', () => {
    expect(conclude([{ type: 'node', nodeId: 'n', incarnation: 'p1' }], ['gone']).verdict).toBe('alive')
  })

  it('a process that is just ending - is examined again until its host has removed it', () => {
    expect(conclude([cut, refused], ['running', 'gone'])).toEqual({ verdict: 'dead', nowMs: 15 })
  })

  it('a case without a clear answer - ends within a second', () => {
    expect(conclude([cut], ['none']).nowMs).toBe(635)
    expect(conclude([refused], ['running']).nowMs).toBe(635)
  })
})
