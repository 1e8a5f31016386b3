/** The release of Conclave. It equals the version in `package.json`, which a bundled program cannot read. */
export const CONCLAVE_VERSION = '0.11.0'
