// The tests of the previous release that fail on this build on purpose. Each difference that a program can notice
// also needs a line in docs/guides/upgrading.md. Empty both lists when you start the next version.

/**
 * Messages for people that this build words differently, as pairs of old and new source text. The stage replaces them in the
 * release's tests and their helpers, so that those tests keep their other assertions. A pair may also repair a test
 * that fails on the release itself.
 *
 * @type {readonly (readonly [string, string])[]}
 */
export const REWORDED_TEXTS = [
  // A test imports this internal file, which no package exports.
  ['conclave/dist/api/parse-check.js', 'host/dist/base/parse-check.js'],
  // The overview lists the replicas in a table, instead of circles with labels.
  ["picture.getByText('0 leads')", "picture.getByRole('row', { name: /^web\\.0 on \\S+ up leads web/ })"],
  [
    'picture.getByText(/0 up, v1 \\(restart \\w{8}\\)/)',
    "picture.getByRole('row', { name: /^web\\.0 on \\S+ up v1 \\(restart \\w{8}\\)/ })",
  ],
  // The size of an idle hub depends on Node.js.
  ["const huge = 'x'.repeat(50 * MIB)", "const [idleMib, huge] = [peakMib(), 'x'.repeat(50 * MIB)]"],
  ['expect(peakMib()).toBeLessThan(200)', 'expect(peakMib() - idleMib).toBeLessThan(120)'],
  ['expect(peakMib()).toBeLessThan(480)', 'expect(peakMib() - idleMib).toBeLessThan(380)'],
  ['const SMALL_MACHINE = [\n', "const SMALL_MACHINE = ['--max-semi-space-size=8',\n"],
  // The leader's census withdraws the report of a missing object that is back, possibly before the repair.
  [
    "renameSync(returning, scene.path('elsewhere'))",
    "const original = readFileSync(returning); writeFileSync(returning, 'other')",
  ],
  ["renameSync(scene.path('elsewhere'), returning)", 'writeFileSync(returning, original)'],
  // A replica reports its instances only after it is up.
  ['expect(after[1]).toEqual(replicas[1])', 'expect(after[1]).toMatchObject(replicas[1])'],
  // Node.js 26 notices a close before the request, and opens another connection.
  [
    "sockets[0].destroy()\n    await assert.rejects(shop[call]('/lost', POST)",
    `${closeAtNextRequest('sockets[0]')}\n    await assert.rejects(shop[call]('/lost', POST)`,
  ],
  [
    "sockets[1].destroy()\n    if (call === 'fetchLeader') await",
    `if (call === 'fetchLeader') ${closeAtNextRequest('sockets[1]')}\n    if (call === 'fetchLeader') await`,
  ],
  // `fetch` loses a large body of a redirect without a location, and Conclave's transport delivers it.
  [
    'if (isUnfinished) last.headers',
    "if (last.status === 302 && redirect !== 'manual') last.content = encode(CONTENTS[1])\n  if (isUnfinished) last.headers",
  ],
]

function closeAtNextRequest(socket) {
  const start = "process.getBuiltinModule('node:diagnostics_channel').channel('http.client.request.start')"
  return `{ const start = ${start}; start.subscribe(function close() { start.unsubscribe(close); ${socket}.destroy() }) }`
}

/** @type {readonly { file: string, test: string, reason: string, mayPass?: true }[]} */
export const EXPECTED_DIFFERENCES = [
  {
    file: 'test/gateway/programs.test.ts',
    test: 'programs - each view shows unready replicas, and the overview asks before it stops any program',
    reason: 'It looks for each unready replica in three places, and the overview lists it once.',
  },
]
