import { HUB_SCOPES, type HubGrant, type HubScope } from '@conclave/client'
import { ConclaveError } from '@conclave/core'
import { READING_REQUESTS } from '../../queues/model/messages.ts'
import type { TaskKind } from '../../base/tasks/step-request.ts'
import type { ProcedureName } from './procedures.ts'

/** `add` also admits `work` and `operate`. Any other scope admits itself and the later scopes. */
export type Need = HubScope | 'any'

export const PROCEDURE_NEEDS: Readonly<Record<ProcedureName, Need>> = {
  resume: 'any',
  'queues.exist': 'any',
  'queues.prepare': 'any',
  'queues.unserved': 'any',
  'queues.register': 'add',
  'queues.upload': 'add',
  'queues.release': 'add',
  'value.put': 'add',
  observeLeader: 'figures',
  health: 'read',
  status: 'read',
  observe: 'read',
  findSingleCopies: 'read',
  'task.events': 'read',
  'value.get': 'read',
  'job.record': 'read',
  'job.results': 'read',
  'job.events': 'read',
  'schedules.list': 'read',
  'store.get': 'read',
  'worker.register': 'work',
  'worker.unregister': 'work',
  'worker.officeToken': 'work',
  'partition.token': 'work',
  'job.submit': 'work',
  'job.change': 'work',
  'map.submit': 'work',
  'map.results': 'work',
  call: 'work',
  'call.adopt': 'work',
  'schedules.set': 'work',
  'schedules.change': 'work',
  scale: 'operate',
  drain: 'operate',
  undrain: 'operate',
  declareDead: 'operate',
  restart: 'operate',
  'program.scale': 'operate',
  'program.restart': 'operate',
  'program.bake': 'operate',
  'program.setStopped': 'operate',
  rotateSecret: 'operate',
  'store.change': 'operate',
  backup: 'operate',
  restore: 'operate',
  findDamage: 'operate',
  repair: 'operate',
}

export function onlyReads(name: ProcedureName): boolean {
  return ['any', 'figures', 'read'].includes(PROCEDURE_NEEDS[name])
}

/** @internal */
export function hasScope({ scope }: HubGrant, need: HubScope | 'any'): boolean {
  if (need === 'any' || need === scope) return true
  return HUB_SCOPES.indexOf(scope) >= HUB_SCOPES.indexOf(need === 'add' ? 'work' : need)
}

export function scopeRefusal(grant: HubGrant, need: Need, what: string): ConclaveError | undefined {
  if (hasScope(grant, need)) return undefined
  return forbidden(grant, `has the scope '${grant.scope}', but ${what} needs '${need}'`)
}

/** For an add, a command, a request, or the wait for an outcome. */
export function queueRefusal(
  grant: HubGrant,
  act: { readonly kind: TaskKind } | { readonly type: string } | 'watch',
): ConclaveError | undefined {
  if (hasScope(grant, 'work')) return undefined
  if (act === 'watch') return scopeRefusal(grant, 'read', 'waiting for a result')
  if ('type' in act) {
    const need = act.type === 'stats' ? 'figures' : READING_REQUESTS.has(act.type) ? 'read' : 'work'
    return scopeRefusal(grant, need, need === 'work' ? 'changing a queue or a task' : 'reading a queue')
  }
  const { scope, queues = [] } = grant
  if (scope !== 'add') return scopeRefusal(grant, 'add', 'adding a task')
  if (queues.includes(act.kind.queue)) return undefined
  return forbidden(grant, `may only add tasks to ${queues.map(queue => `'${queue}'`).join(', ')}`)
}

export function forbidden({ name }: HubGrant, problem: string): ConclaveError {
  return new ConclaveError(`the secret '${name}' ${problem}`, { code: 'FORBIDDEN' })
}
