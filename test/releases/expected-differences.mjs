// The tests of the previous release that fail on this build on purpose. Each difference that a program can notice
// also needs a line in docs/guides/upgrading.md. Empty both lists when you start the next version.

/**
 * Messages for people that this build words differently, as pairs of old and new source text. The stage replaces them in the
 * release's test files, so that those tests keep their other assertions.
 *
 * @type {readonly (readonly [string, string])[]}
 */
export const REWORDED_TEXTS = []

/** @type {readonly { file: string, test: string, reason: string, mayPass?: true }[]} */
export const EXPECTED_DIFFERENCES = []
