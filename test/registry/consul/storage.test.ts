// Programs that keep their own data in Consul's store.

import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { eventually, freePort, InMemoryServer, TemporaryFolder } from '@conclave/testing'
import { expect, test } from 'vitest'
import { program } from '../../support/programs.ts'
import { run, serveConsul, type ConsulApi } from './support.ts'

const TOKEN = 'Jq7xT2mWv9KpL4zRb8NcY5hD'

/** No update checks, no traces, and no look-ups of cloud metadata, which a database driver in Vault makes at its start. */
const OFFLINE = {
  CHECKPOINT_DISABLE: '1',
  OTEL_TRACES_EXPORTER: 'none',
  AWS_EC2_METADATA_DISABLED: 'true',
  SNOWFLAKE_DISABLE_PLATFORM_DETECTION: 'true',
  DBUS_SESSION_BUS_ADDRESS: 'disabled:',
}

test(
  'opentofu - it saves, locks and reads its state, also above the size of one value',
  { tags: ['opentofu'] },
  async () => {
    await using server = await InMemoryServer.start()
    await using a = await serveConsul(server.connectString, { tokens: { write: TOKEN } })
    await using b = await serveConsul(server.connectString)
    await using folder = new TemporaryFolder()
    const configuration = `
    terraform {
      backend "consul" {
        path = "state/app"
      }
    }
    resource "terraform_data" "note" {
      triggers_replace = file("note.txt")
    }
    output "length" {
      value = length(terraform_data.note.triggers_replace)
    }`
    await writeFile(join(folder.path, 'main.tf'), configuration)
    const tofu = async ({ address }: ConsulApi, ...args: string[]) => {
      const env = {
        ...OFFLINE,
        HOME: folder.path,
        TF_CLI_CONFIG_FILE: '/dev/null',
        CONSUL_HTTP_ADDR: address,
        CONSUL_HTTP_TOKEN: address === a.address ? TOKEN : '',
      }
      const running = run(program('opentofu', 'tofu'), args, { cwd: folder.path, env })
      return { ...(await running.ended), stdout: running.stdout, stderr: running.stderr }
    }
    const keys = async (): Promise<string[]> => (await b.get('kv/state/?keys')).json
    expect(await tofu(a, 'init')).toMatchObject({ code: 0 })

    for (const [length, keyCount] of [
      [600_000, 3],
      [5, 1],
    ] as const) {
      await writeFile(join(folder.path, 'note.txt'), 'x '.repeat(length).slice(0, length))
      expect(await tofu(a, 'apply', '-auto-approve', '-concise')).toMatchObject({ code: 0, stderr: '' })
      expect(await tofu(b, 'output', '-raw', 'length')).toMatchObject({ stdout: `${length}\n` })
      expect(await keys()).toHaveLength(keyCount)
    }

    const { ID } = (await b.put('session/create', {})).json
    await b.put(`kv/state/app/.lock?acquire=${ID}&flags=3304740253564472344`)
    expect(await tofu(a, 'plan')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('Error acquiring the state lock'),
    })
  },
)

async function startVault({ address }: ConsulApi, folder: string) {
  const [port, clusterPort] = [await freePort(), await freePort()]
  const consul = { consul: { address } }
  const listener = {
    address: `127.0.0.1:${port}`,
    cluster_address: `127.0.0.1:${clusterPort}`,
    tls_disable: true,
  }
  const file = join(folder, `${port}.json`)

  const settings = {
    storage: consul,
    service_registration: consul,
    listener: { tcp: listener },
    disable_mlock: true,
  }
  await writeFile(
    file,
    JSON.stringify({
      ...settings,
      api_addr: `http://${listener.address}`,
      cluster_addr: `https://${listener.cluster_address}`,
    }),
  )
  const running = run(program('vault'), ['server', '-config', file], { env: { ...OFFLINE, HOME: folder } })
  const send = async (method: string, path: string, body?: object, token = '') => {
    const options = { method, body: JSON.stringify(body), headers: { 'X-Vault-Token': token } }
    const response = await fetch(`http://${listener.address}/v1/${path}`, options)
    const text = await response.text()
    return { status: response.status, json: text === '' ? undefined : JSON.parse(text) }
  }
  return Object.assign(running, { port, send })
}

test(
  'vault - a standby takes over with all secrets, through another serving process',
  { tags: ['vault'] },
  async () => {
    await using server = await InMemoryServer.start()
    await using a = await serveConsul(server.connectString)
    await using b = await serveConsul(server.connectString)
    await using folder = new TemporaryFolder()
    await using first = await startVault(a, folder.path)
    await using second = await startVault(b, folder.path)
    const shows = (tag: string, { port }: typeof first) =>
      eventually(async () => (await b.passing('vault', `&tag=${tag}`)).join() === `vault:127.0.0.1:${port}`, {
        everyMs: 100,
        what: `${tag} on ${port}`,
      })
    for (const vault of [first, second])
      await eventually(() => vault.send('GET', 'sys/health'), { everyMs: 100 })

    const { keys, root_token: token } = (
      await first.send('PUT', 'sys/init', { secret_shares: 1, secret_threshold: 1 })
    ).json
    await first.send('PUT', 'sys/unseal', { key: keys[0] })
    await shows('active', first)
    await second.send('PUT', 'sys/unseal', { key: keys[0] })
    await shows('standby', second)
    expect(await first.send('POST', 'sys/mounts/secret', { type: 'kv' }, token)).toMatchObject({
      status: 204,
    })
    for (const name of ['kept', 'gone']) await first.send('PUT', `secret/${name}`, { password: name }, token)
    await first.send('DELETE', 'secret/gone', undefined, token)

    await first.terminate(60_000)
    await shows('active', second)
    expect((await second.send('GET', 'secret/kept', undefined, token)).json.data).toEqual({
      password: 'kept',
    })
    expect((await second.send('LIST', 'secret', undefined, token)).json.data).toEqual({ keys: ['kept'] })
  },
)
