// Earlier releases listed these names in `conclave` itself.

import * as protocol from '@conclave/protocol'

/** @deprecated Import it from `conclave/protocol`. */
export const Acl: typeof protocol.Acl = protocol.Acl
/** @deprecated Import it from `conclave/protocol`. */
export type Acl = protocol.Acl
/** @deprecated Import it from `conclave/protocol`. */
export const baseName: typeof protocol.baseName = protocol.baseName
/** @deprecated Import it from `conclave/protocol`. */
export const childPath: typeof protocol.childPath = protocol.childPath
/** @deprecated Import it from `conclave/protocol`. */
export const ClientInfo: typeof protocol.ClientInfo = protocol.ClientInfo
/** @deprecated Import it from `conclave/protocol`. */
export type ClientInfo = protocol.ClientInfo
/** @deprecated Import it from `conclave/protocol`. */
export const parentPath: typeof protocol.parentPath = protocol.parentPath
/** @deprecated Import it from `conclave/protocol`. */
export const ProtocolError: typeof protocol.ProtocolError = protocol.ProtocolError
/** @deprecated Import it from `conclave/protocol`. */
export type ProtocolError = protocol.ProtocolError
