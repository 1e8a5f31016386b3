/** The release of Apache ZooKeeper that Conclave installs. @internal */
export const ZOOKEEPER_VERSION = '3.9.6'

/** The name of a folder with that release. @internal */
export const RELEASE_FOLDER = `zookeeper-${ZOOKEEPER_VERSION}`

/** The name under which Apache publishes that release. @internal */
export const RELEASE_ARCHIVE = `apache-zookeeper-${ZOOKEEPER_VERSION}-bin.tar.gz`

/** The package that `npm run pack` makes of the jars. It has them in `RELEASE_FOLDER`. @internal */
export const JARS_PACKAGE = 'conclave-zookeeper'

/** The file in a release's folder that lists its checksums, in the format of `sha256sum`. */
export const CHECKSUMS_FILE = 'SHA256SUMS'

/** The SHA-256 of each jar, by its Maven coordinates. The versions are those of the release's own POM. */
const JARS: Readonly<Record<string, string>> = {
  'org.apache.zookeeper:zookeeper:3.9.6': '09bdf93be7c0b5b7cd9fe51bee6abe424796cd5aaf75cf0c10bbd6f1273562ee',
  'org.apache.zookeeper:zookeeper-jute:3.9.6':
    '74f9cb1e4ba899ecc4b816201b4afd1c63c256705bd9176393fac4071597c75f',
  'org.slf4j:slf4j-api:2.0.13': 'e7c2a48e8515ba1f49fa637d57b4e2f590b3f5bd97407ac699c3aa5efb1204a9',
  'org.slf4j:slf4j-simple:2.0.13': '3153fe1d689cffb94f1530b58470c306685ba68844de8857116e3b6ebb81d9f7',
  'io.dropwizard.metrics:metrics-core:4.1.12.1':
    'cec34936faa625039f4e46123eccaa10a9eb9d9a40c6075830cd81330e259cf9',
  'org.xerial.snappy:snappy-java:1.1.10.5':
    '0f3f1857ed33116583f480b4df5c0218836c47bfbc9c6221c0d73f356decf37b',
  'commons-io:commons-io:2.17.0': '4aa4ca48f3dfd30b78220b7881d8cb93eac4093ec94361b6befa9487998a550b',
  'commons-cli:commons-cli:1.5.0': 'bc8bb01fc0fad250385706e20f927ddcff6173f6339b387dc879237752567ac6',
  // TLS
  'io.netty:netty-buffer:4.1.137.Final': 'f474b14c7734f15e0540394cb6f39d67777b7581a42919e4ac89d253d4efd929',
  'io.netty:netty-codec:4.1.137.Final': '9987b6a660b0a6b1f0d791485dae33180b3d1c63687c006fe6d3fd025e9e3798',
  'io.netty:netty-common:4.1.137.Final': 'd31926b01adcc07af86f5e27b81b6d6c115df17d366e835d1fc3f5a1924e7e52',
  'io.netty:netty-handler:4.1.137.Final': 'd0e4c6ee4779f59f6ab2fb5d388e4f57147c82270164b37945764bb9bda96a44',
  'io.netty:netty-resolver:4.1.137.Final': 'b4cf2aeedd9fc7c8c439bbfe574f63cfe5b83392e88bbc07ca0e8424b7cff955',
  'io.netty:netty-transport:4.1.137.Final':
    '6251adc2a2921572382732a2db188d4f4f2251fd6ebb49c5d44bbf33d6bfb1a7',
  'io.netty:netty-transport-classes-epoll:4.1.137.Final':
    '55049554b799dc8e53bf234fffa36e001f7b5b65c32994b9bd59fc6356f1c52f',
  'io.netty:netty-transport-native-unix-common:4.1.137.Final':
    '8056e7637f9948f953314894cf995ab664711b66c73c4cd5b593ae84f0b1048c',
  // The AdminServer, for operators who turn it on
  'org.eclipse.jetty:jetty-http:9.4.58.v20250814':
    '8f49b8583fc8dbbfe3a0ba80a04c97df64ebabca2981b56ee403c989aba9d4da',
  'org.eclipse.jetty:jetty-io:9.4.58.v20250814':
    'f55b2cc7c05244fd7b1773e99979b740002b0186e45b8a688243d89c7006fe21',
  'org.eclipse.jetty:jetty-security:9.4.58.v20250814':
    '301548ebf008551a3a4312b04df0ea0468acc2780f863b83cc9cf0d668e62252',
  'org.eclipse.jetty:jetty-server:9.4.58.v20250814':
    '608dbd3e1c4184374f02c70704e5d1c9daaded45e6a31d07824f40dac6083ba9',
  'org.eclipse.jetty:jetty-servlet:9.4.58.v20250814':
    '1c6bb17326147e642c8a41e4657b32bca5057c8958db4da770d09c0904aefcff',
  'org.eclipse.jetty:jetty-util:9.4.58.v20250814':
    '8d591679d318d20c8fb2b1e83900562b3c4571ff7a189696be700293e0204146',
  'org.eclipse.jetty:jetty-util-ajax:9.4.58.v20250814':
    '185430a2eafcdffba18204dbf51cb18436ab4ca09b74d97c1dc13abbadd9704b',
  'javax.servlet:javax.servlet-api:3.1.0': 'af456b2dd41c4e82cf54f3e743bc678973d9fe35bd4d3071fa05c7e5333b8482',
  'com.fasterxml.jackson.core:jackson-annotations:2.22':
    '21ddb598807d3a51a876704eb979d9296e1c6a6f47ab1826ff88c6d6a127a2d0',
  'com.fasterxml.jackson.core:jackson-core:2.22.2':
    'ff167a6317be15895706c26668f45b898efe40ab8780970658210fe1393d52a6',
  'com.fasterxml.jackson.core:jackson-databind:2.22.2':
    'd0da14c12b16b5d54719aa172d83b542ff4abeb8b0fb7db476fde8ceece760ca',
}

/** The content of `CHECKSUMS_FILE` for the jars from Maven. */
export function pinnedChecksums(): string {
  return Object.entries(JARS)
    .map(([coordinates, sha256]) => `${sha256}  lib/${coordinates.split(':').slice(1).join('-')}.jar\n`)
    .join('')
}

/** The path of each jar in a Maven repository. */
export function repositoryPaths(): string[] {
  return Object.keys(JARS).map(coordinates => {
    const [group, artifact, version] = coordinates.split(':')
    return `${group!.replaceAll('.', '/')}/${artifact}/${version}/${artifact}-${version}.jar`
  })
}

/** The arguments of `mvn` in a folder with `mavenProject()`. */
export const MAVEN_ARGUMENTS: readonly string[] = ['--batch-mode', '--quiet', 'dependency:copy']

/** A `pom.xml` that copies the jars to `lib`. It names no repository, so the user's mirrors and proxies apply. */
export function mavenProject(): string {
  const items = Object.keys(JARS).map(coordinates => {
    const [group, artifact, version] = coordinates.split(':')
    return `<artifactItem><groupId>${group}</groupId><artifactId>${artifact}</artifactId><version>${version}</version></artifactItem>`
  })
  return `<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>conclave</groupId><artifactId>zookeeper</artifactId><version>${ZOOKEEPER_VERSION}</version>
  <build><plugins><plugin>
    <artifactId>maven-dependency-plugin</artifactId><version>3.8.1</version>
    <configuration><outputDirectory>lib</outputDirectory><artifactItems>
      ${items.join('\n      ')}
    </artifactItems></configuration>
  </plugin></plugins></build>
</project>
`
}
