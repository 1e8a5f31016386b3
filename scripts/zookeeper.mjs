// Imported by everything that runs tests: makes `findZooKeeper` find what `ensure.mjs --test` has unpacked.

import { existsSync } from 'node:fs'
import { fileURLToPath } from 'node:url'

/** Where Debian's ZooKeeper is unpacked if none is installed. */
export const unpackedZooKeeper = fileURLToPath(new URL('../.cache/zookeeper', import.meta.url))

/** Where `ensure.mjs --current` puts the pinned release. The tests prefer it. */
export const currentZooKeeper = fileURLToPath(new URL('../.cache/programs/zookeeper-3.9.6', import.meta.url))

/** Where Apache Curator and kazoo are unpacked. */
export const unpackedPeers = fileURLToPath(new URL('../.cache/peers', import.meta.url))

/** Where Chromium is unpacked. */
export const unpackedBrowser = fileURLToPath(new URL('../.cache/chromium', import.meta.url))

/** Where zsh and fish are unpacked. */
export const unpackedShells = fileURLToPath(new URL('../.cache/shells', import.meta.url))

/** The value of `CONCLAVE_ZOOKEEPER_HOME` for Debian's ZooKeeper. Without a folder, the installed package counts. */
export const debianHome = existsSync(unpackedZooKeeper) ? unpackedZooKeeper : ''

process.env.CONCLAVE_ZOOKEEPER_HOME ??= existsSync(currentZooKeeper) ? currentZooKeeper : debianHome
