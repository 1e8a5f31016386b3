// The smallest 0.8.0 ecosystem files that could notice a later change.

import { printed, programsOf, type Stage } from '../stage.ts'

const program = programsOf('0.8.0')

/** Runs one app, and returns the line in which it reports. */
async function reportOf(stage: Stage, app: object, script: string): Promise<string> {
  await stage.server()
  stage.write('app.cjs', `${script}; setInterval(() => {}, 1000)`)
  stage.write('apps.json', JSON.stringify({ script: 'app.cjs', ...app }))
  const up = stage.conclave('up apps.json')
  await printed(up, 'report: ')
  return /report: (.*)/.exec(up.stdout)![1]!
}

const INPUT = "console.log('report:', require('fs').fstatSync(0).isCharacterDevice() ? 'ended' : 'open')"

program('reads its standard input to the end in fork mode', { both: 'ended' }, stage =>
  reportOf(stage, {}, INPUT),
)

program('has a key in camel case', { old: 'undefined', today: 'function' }, stage =>
  reportOf(stage, { nodeArgs: '--expose-gc' }, "console.log('report:', typeof gc)"),
)

program('starts with unsupported keys and wrong values', { both: 'started' }, stage =>
  reportOf(
    stage,
    { cronRestart: '0 3 * * *', killTimeout: 'soon', restart_delay: -1, out_file: {}, ignore_watch: 7 },
    "console.log('report: started')",
  ),
)
