// The tests of the previous release that fail on this build on purpose. Each difference that a program can notice
// also needs a line in docs/guides/upgrading.md. Empty both lists when you start the next version.

/**
 * Messages for people that this build words differently, as pairs of old and new source text. The stage replaces them in the
 * release's test files, so that those tests keep their other assertions.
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
]

/** @type {readonly { file: string, test: string, reason: string, mayPass?: true }[]} */
export const EXPECTED_DIFFERENCES = [
  {
    file: 'test/gateway/programs.test.ts',
    test: 'programs - each view shows unready replicas, and the overview asks before it stops any program',
    reason: 'It looks for each unready replica in three places, and the overview lists it once.',
  },
]
