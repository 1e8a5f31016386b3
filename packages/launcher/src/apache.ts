// Finds and installs Apache ZooKeeper, and writes the files of an ensemble.

export { installRelease } from './ensemble/apache/install.ts'
export { addRelease, hostsIn } from './ensemble/apache/upgrade.ts'
export { installedZooKeeper, provideZooKeeper } from './ensemble/installed-zookeeper.ts'
export { productionFiles, type FileOptions } from './ensemble/production-files.ts'
