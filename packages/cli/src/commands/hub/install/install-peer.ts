import { rmSync, statSync } from 'node:fs'
import { DEFAULT_HUB_PORT } from '@conclave/client'
import { availableMemory, ConclaveError, nodeClock, parseSize, UsageError } from '@conclave/core'
import { checkSingleData, memoryWarning, PeerInstallation, planMemory } from '@conclave/hub'
import { findSelf, parsePeers, PeerFolder, SECRET_VARIABLE, type Peer } from '@conclave/hub/peers'
import { readClientConfig, type ClientConfig } from '@conclave/host/base/client-config'
import { parseS3Location } from '@conclave/host/s3/s3-location'
import { Exit, ExitCode } from '../../../exit.ts'
import { withVariables } from '../../../systemd/environment-file.ts'
import {
  awaitStart,
  installUnit,
  isInstalled,
  readIfPresent,
  type Unit,
} from '../../../systemd/install-unit.ts'
import { asUser } from '../../../systemd/unit-user.ts'
import { say, warn } from '../../../terminal/output.ts'
import { PEERS_VARIABLE, STORE_VARIABLE, type HubValues, type Variables } from '../options.ts'
import { stagedBackupOf } from '../staged-backup.ts'
import { cloudInitWarning } from './cloud-init.ts'
import { ENV_FILE, HUB_UNIT, provideDataFolder, type LocalHub } from './hub-unit.ts'
import { isPeer } from './join-token.ts'
import type { PendingRestore } from './pending-restore.ts'
import { checkZooKeeper, provideZooKeeper, zooKeeperHomeOf } from './zookeeper.ts'

/** The flags of `hub` that both `init` and `join` take. */
export const PEER_FLAGS: readonly string[] = ['--self', '--memory', '--store', '--restore']
const MIB = 2 ** 20
/** The default of `--memory` is capped, because replicas share the machine. */
const DEFAULT_MEMORY_BYTES = 2_048 * MIB
/** How long a fault between the hubs may last during a start, and how long the whole start may take. */
const FAULT_TIMEOUT_MS = 45_000
const START_TIMEOUT_MS = 300_000

export interface PeerRequest {
  /** The variables to set in `ENV_FILE`. `undefined` removes a variable. */
  readonly changes: Variables
  readonly hasToken: boolean
  readonly permitsFounding: boolean
  readonly restore: PendingRestore | undefined
}

export interface PreparedPeer {
  readonly name: string
  /** All variables that the hub will have. */
  readonly variables: Variables
  /** Resolves when the hub serves, or waits for its peers. */
  install(): Promise<void>
}

export function peersOf(variables: Variables): readonly Peer[] {
  return parsePeers(variables[PEERS_VARIABLE]!, Number(variables['CONCLAVE_HUB_PORT'] || DEFAULT_HUB_PORT))
}

/** Checks this machine and its peers, and then fetches Apache ZooKeeper. Throws `UsageError` before any change. */
export async function preparePeer(
  hub: LocalHub,
  values: HubValues,
  request: PeerRequest,
): Promise<PreparedPeer> {
  const wanted = { ...hub.variables, ...request.changes }
  const peers = peersOf(wanted)
  const self = await selfAmong(peers, values.self, wanted)
  const changes = { ...request.changes, ...ownSettingsOf(hub, values), CONCLAVE_HUB_SELF: self.name }
  const variables: Variables = { ...wanted, ...changes }
  const installation = new PeerInstallation(peers, self, variables[SECRET_VARIABLE])
  const unit = unitOf(variables, installation)
  const changed = Object.entries(changes).filter(([name, value]) => value !== hub.variables[name])
  const files = [
    { path: ENV_FILE, text: withVariables(readIfPresent(ENV_FILE) ?? '', new Map(changed)), mode: 0o600 },
  ]
  const { restore, permitsFounding } = request
  const mustRestart = restore !== undefined || !isInstalled(unit, files)

  checkZooKeeper(variables)
  await checkSettings(hub, variables, values.memory)
  await checkNetwork(installation, hub, request, self)
  if (mustRestart) await installation.checkRestart()
  // A member passes `checkNetwork` with a broken name.
  for (const warning of [
    await installation.findNameProblem(),
    await cloudInitWarning(peers.map(({ host }) => host)),
  ])
    if (warning !== undefined) warn(warning)
  await provideZooKeeper(variables)

  const install = async (): Promise<void> => {
    await asUser(provideDataFolder(hub), async () => {
      // Remove another cluster's staged backup and founding permission, because this hub would act on them.
      const isOtherCluster = variables[SECRET_VARIABLE] !== hub.variables[SECRET_VARIABLE]
      if (isOtherCluster) rmSync(stagedBackupOf(hub.dataDir), { force: true })
      if (isOtherCluster || permitsFounding) await new PeerFolder(hub.dataDir).setPermission(permitsFounding)
    })
    await restore?.stage()
    if (mustRestart) return installUnit(unit, files)
    say(`${unit.name} is up to date, so it keeps running.`)
    if (!(await awaitStart(unit))) throw new Exit(ExitCode.failure)
  }
  return { name: self.name, variables, install }
}

async function selfAmong(
  peers: readonly Peer[],
  given: string | undefined,
  variables: Variables,
): Promise<Peer> {
  const saved = peers.find(({ name, host }) => [name, host].includes(variables['CONCLAVE_HUB_SELF'] ?? ''))
  if (given) return findSelf(peers, given)
  return saved ?? findSelf(peers, undefined)
}

function ownSettingsOf({ variables }: LocalHub, { store, memory }: HubValues): Variables {
  // A hub that was installed by hand keeps all its memory, because a cap would lower the cluster's limits.
  const isCapped = !isPeer(variables) && !variables['CONCLAVE_HUB_MEMORY']
  const memoryBytes = memory ?? (isCapped ? Math.min(DEFAULT_MEMORY_BYTES, availableMemory()) : undefined)
  return {
    ...(store && { [STORE_VARIABLE]: store }),
    ...(memoryBytes && { CONCLAVE_HUB_MEMORY: `${Math.floor(memoryBytes / MIB)}MiB` }),
  }
}

async function checkSettings(
  { dataDir, data }: LocalHub,
  variables: Variables,
  memoryFlag: number | undefined,
): Promise<void> {
  const {
    CONCLAVE_HUB_MEMORY: memory,
    CONCLAVE_HUB_CLIENT_CONFIG: config,
    [STORE_VARIABLE]: store,
  } = variables
  const limits = planMemory(parseSize(memory ?? '') ?? availableMemory())
  const overcommit = memoryFlag && memoryWarning(memoryFlag, availableMemory())
  if (overcommit) throw new UsageError(overcommit)
  if (store?.startsWith('s3://')) parseS3Location(store)
  if (variables['CONCLAVE_HUB_CONNECT'])
    throw new UsageError(
      `three hubs run their own servers, but ${ENV_FILE} sets CONCLAVE_HUB_CONNECT: move that cluster with a backup and --restore`,
    )
  const { auth, sasl }: ClientConfig = config ? readClientConfig(config) : {}
  if (sasl !== undefined)
    throw new UsageError(
      `three hubs have no SASL, which ${config} sets: move that cluster with a backup and --restore`,
    )
  const cluster = variables['CONCLAVE_HUB_CLUSTER'] || undefined
  if (data === 'single')
    await asUser(statSync(dataDir), () => checkSingleData({ dataDir, auth, cluster, store }, limits))
}

async function checkNetwork(
  installation: PeerInstallation,
  hub: LocalHub,
  { hasToken, restore }: PeerRequest,
  { port }: Peer,
): Promise<void> {
  const { variables, isRunning } = hub
  const hasPeerPorts = isRunning && isPeer(variables)
  // A member must be able to start and upgrade while a peer is broken.
  const isMember = hub.data === 'shared' && isPeer(variables)
  if (!isMember) await installation.checkNames()
  const ofAnyHub = [
    { host: variables['CONCLAVE_HUB_HOST'] || '0.0.0.0', port },
    {
      host: variables['CONCLAVE_HUB_DASHBOARD_HOST'] || '127.0.0.1',
      port: Number(variables['CONCLAVE_HUB_DASHBOARD_PORT'] || port + 1),
    },
  ]
  if (!hasPeerPorts) await installation.checkVacancy(isRunning ? [] : ofAnyHub)
  if (isMember) return
  const hasRunningPeer = await installation.checkPeers({ hasToken, hasBackup: restore !== undefined })
  if (hasRunningPeer && !hasPeerPorts) await installation.checkReachable()
}

function unitOf(variables: Variables, installation: PeerInstallation): Unit {
  const settings = [
    // Each reinstallation of Conclave changes this line, and so causes a restart.
    `# Conclave was installed at ${statSync(process.argv[1]!).ctime.toISOString()}.`,
    `Environment="CONCLAVE_ZOOKEEPER_HOME=${zooKeeperHomeOf(variables)}"`,
    // An installed unit stays as it is, and that of 0.5.0 would stop ZooKeeper before the hub.
    'KillMode=mixed',
  ]
  let startedAtMs: number | undefined
  let faultSinceMs: number | undefined
  const pollStart = async (): Promise<string | undefined> => {
    const verdict = await installation.pollStart()
    if (verdict.type === 'serving') return 'is ready'
    if (verdict.type === 'waiting') {
      say(`The hub ${verdict.state}.`)
      return 'is installed'
    }
    const nowMs = nodeClock.nowMs()
    startedAtMs ??= nowMs
    faultSinceMs = verdict.obstacle === undefined ? undefined : (faultSinceMs ?? nowMs)
    if (nowMs < (faultSinceMs ?? nowMs) + FAULT_TIMEOUT_MS && nowMs < startedAtMs + START_TIMEOUT_MS)
      return undefined
    const reason =
      (await installation.findNameProblem()) ??
      verdict.obstacle ??
      verdict.progress ??
      `see 'journalctl -u ${HUB_UNIT.name}'`
    throw new ConclaveError(`the hub is installed and keeps trying, but does not serve yet; ${reason}`, {
      code: 'ENSEMBLE_START',
    })
  }
  return { ...HUB_UNIT, settings, pollStart }
}
