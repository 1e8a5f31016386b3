import type { HubGrant } from '@conclave/client'
import { logAudit, type Logger } from '@conclave/core'
import { CONFIG_ROOT } from '@conclave/recipes'
import type { ZnodeGuard } from './guarded-connection.ts'
import type { PathAct } from './request-acts.ts'
import { mayUse } from './znode-rights.ts'

/** The lines of configurations and of `conclave zk` name whom the client claims. This line names the secret. */
export function guardFor(grant: HubGrant, cluster: string, logger: Logger): ZnodeGuard {
  const application: HubGrant = { name: grant.name, scope: 'work' }
  const isAudited = ([act, path]: PathAct): boolean =>
    act !== 'read' &&
    !path.startsWith(`/conclave/${cluster}/audit`) &&
    (path.startsWith(`${CONFIG_ROOT}/`) || !mayUse(application, cluster, act, path))
  return {
    isOperator: grant.scope === 'operate',
    allows: ([act, path]) => mayUse(grant, cluster, act, path),
    needsOwner: path => grant.scope !== 'operate' && path.startsWith(`/conclave/${cluster}/agents/`),
    onAllowed(acts) {
      const [, subject] = acts.find(isAudited) ?? []
      if (subject !== undefined) logAudit(logger, { by: grant.name, action: 'znode.write', subject })
    },
  }
}
