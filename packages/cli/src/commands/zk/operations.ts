import type { Command } from 'commander'
import { accessOperations } from './access.ts'
import { editOperation } from './edit.ts'
import { memberOperations } from './members.ts'
import { toCommand, type Execute } from './operation.ts'
import { quotaOperations } from './quotas.ts'
import { transferOperations } from './transfer.ts'
import { watchOperations } from './watches.ts'
import { znodeOperations } from './znodes.ts'

const groups = {
  'Znodes:': [...znodeOperations, editOperation],
  'Whole trees:': transferOperations,
  'Watches:': watchOperations,
  'Access and quotas:': [...accessOperations, ...quotaOperations],
  'Ensemble:': memberOperations,
}

/** One command for each operation. */
export function operationCommands(execute: Execute): Command[] {
  return Object.entries(groups).flatMap(([group, operations]) =>
    operations.map(each => toCommand(each, execute).helpGroup(group)),
  )
}
