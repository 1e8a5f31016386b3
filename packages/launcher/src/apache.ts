// Finds and installs Apache ZooKeeper, and writes the files of an ensemble.

export { canFetchJars } from './ensemble/apache/fetch-jars.ts'
export { installRelease } from './ensemble/apache/install.ts'
export { JARS_PACKAGE, RELEASE_FOLDER } from './ensemble/apache/pinned.ts'
export { makeTreeReadable } from './ensemble/apache/readable.ts'
export { addRelease, hostsIn } from './ensemble/apache/upgrade.ts'
export { installedZooKeeper, provideZooKeeper } from './ensemble/installed-zookeeper.ts'
export { productionFiles, type FileOptions } from './ensemble/production-files.ts'
