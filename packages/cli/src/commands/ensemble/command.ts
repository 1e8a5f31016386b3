import { Command } from 'commander'
import { adoptCommand } from './adopt.ts'
import { initCommand } from './init.ts'
import { downCommand, killCommand, startCommand, statusCommand, upCommand } from './local.ts'
import { installReleaseCommand, upgradeCommand } from './release.ts'
import { renewCommand } from './renew.ts'

/** `conclave ensemble`: Apache ZooKeeper on several servers, here for development, or on the machines of production. */
export function ensembleCommand(): Command {
  return new Command('ensemble')
    .description('run an Apache ZooKeeper ensemble locally, or prepare one for production')
    .addCommand(upCommand())
    .addCommand(statusCommand())
    .addCommand(killCommand())
    .addCommand(startCommand())
    .addCommand(downCommand())
    .addCommand(adoptCommand())
    .addCommand(initCommand())
    .addCommand(renewCommand())
    .addCommand(installReleaseCommand())
    .addCommand(upgradeCommand())
    .addHelpText(
      'after',
      `
Examples:
  $ conclave ensemble install
  $ conclave ensemble up --size 3
  $ conclave ensemble kill 2
  $ conclave ensemble adopt ./data
  $ conclave ensemble init --hosts zk1,zk2,zk3 --out ensemble --secure
  $ conclave ensemble renew ensemble`,
    )
}
