import { join, resolve } from 'node:path'
import { Command } from 'commander'
import { readPemFile } from '@conclave/host/base/text-file'
import { print } from '../../terminal/line-writer.ts'
import { say } from '../../terminal/output.ts'
import { addCertificateOptions, issuingOf, type CertificateValues } from './certificate-options.ts'
import { installCommand } from './init.ts'

/** `conclave ensemble renew`: new certificates for a secure ensemble, and the commands that install them. */
export function renewCommand(): Command {
  return addCertificateOptions(new Command('renew'))
    .description("renew a secure ensemble's certificates, and print the commands to install them")
    .argument('<folder>', "the folder created by 'conclave ensemble init --secure'")
    .addHelpText('after', '\nExample:\n  $ conclave ensemble renew ensemble')
    .action(renew)
}

async function renew(folder: string, options: CertificateValues): Promise<void> {
  const { CLIENT_FOLDER, writeCredentials } = await import('@conclave/launcher/certificates')
  const { planRenewal } = await import('@conclave/launcher/certificates')
  const renewal = planRenewal(resolve(folder), await issuingOf(options), readPemFile)
  writeCredentials(renewal)
  const { step, hosts, lastDay } = renewal
  say(
    lastDay === undefined
      ? 'Servers and clients must first trust the new authority, so only the ca.pem files have changed.'
      : `Wrote certificates that expire on ${lastDay}.`,
  )
  say(`Copy ${join(resolve(folder), CLIENT_FOLDER)} to all clients. Then restart one server after the other:`)
  // After a server has failed to return, the next restart would end the quorum.
  await print(hosts.map(host => installCommand(host, folder)).join(' &&\n'))
  if (step === 'trust') say('After that, run this command again for the new certificates.')
  if (step === 'switch') say('After that, run this command again to end the trust in the old authority.')
}
