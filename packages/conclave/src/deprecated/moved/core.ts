// Earlier releases listed these names in `conclave` itself.

import * as core from '@conclave/core'

/** @deprecated Import it from `conclave/core`. */
export const adaptLogger: typeof core.adaptLogger = core.adaptLogger
/** @deprecated Import it from `conclave/core`. */
export type Clock = core.Clock
/** @deprecated Import it from `conclave/core`. */
export type Connection = core.Connection
/** @deprecated Import it from `conclave/core`. */
export type ConnectionHandler = core.ConnectionHandler
/** @deprecated Import it from `conclave/core`. */
export type Disk = core.Disk
/** @deprecated Import it from `conclave/core`. */
export type DiskFile = core.DiskFile
/** @deprecated Import it from `conclave/core`. */
export type Endpoint = core.Endpoint
/** @deprecated Import it from `conclave/core`. */
export type ErrorDetails = core.ErrorDetails
/** @deprecated Import it from `conclave/core`. */
export const InvariantError: typeof core.InvariantError = core.InvariantError
/** @deprecated Import it from `conclave/core`. */
export type InvariantError = core.InvariantError
/** @deprecated Import it from `conclave/core`. */
export type LevelLogger = core.LevelLogger
/** @deprecated Import it from `conclave/core`. */
export type Listener = core.Listener
/** @deprecated Import it from `conclave/core`. */
export const ListenError: typeof core.ListenError = core.ListenError
/** @deprecated Import it from `conclave/core`. */
export type ListenError = core.ListenError
/** @deprecated Import it from `conclave/core`. */
export type LogFields = core.LogFields
/** @deprecated Import it from `conclave/core`. */
export type Network = core.Network
/** @deprecated Import it from `conclave/core`. */
export const NewerFormatError: typeof core.NewerFormatError = core.NewerFormatError
/** @deprecated Import it from `conclave/core`. */
export type NewerFormatError = core.NewerFormatError
/** @deprecated Import it from `conclave/core`. */
export const nodeClock: typeof core.nodeClock = core.nodeClock
/** @deprecated Import it from `conclave/core`. */
export const nodeDisk: typeof core.nodeDisk = core.nodeDisk
/** @deprecated Import it from `conclave/core`. */
export const nodeNetwork: typeof core.nodeNetwork = core.nodeNetwork
/** @deprecated Import it from `conclave/core`. */
export const nodePlatform: typeof core.nodePlatform = core.nodePlatform
/** @deprecated Import it from `conclave/core`. */
export const nodeRandom: typeof core.nodeRandom = core.nodeRandom
/** @deprecated Import it from `conclave/core`. */
export type Outcome = core.Outcome
/** @deprecated Import it from `conclave/core`. */
export type PeerIdentity = core.PeerIdentity
/** @deprecated Import it from `conclave/core`. */
export type Platform = core.Platform
/** @deprecated Import it from `conclave/core`. */
export type Random = core.Random
/** @deprecated Import it from `conclave/core`. */
export const silentLogger: typeof core.silentLogger = core.silentLogger
/** @deprecated Import it from `conclave/core`. */
export const TextTooLargeError: typeof core.TextTooLargeError = core.TextTooLargeError
/** @deprecated Import it from `conclave/core`. */
export type TextTooLargeError = core.TextTooLargeError
/** @deprecated Import it from `conclave/core`. */
export type Timer = core.Timer
/** @deprecated Import it from `conclave/core`. */
export type TlsFiles = core.TlsFiles
/** @deprecated Import it from `conclave/core`. */
export const tlsNetwork: typeof core.tlsNetwork = core.tlsNetwork
/** @deprecated Import it from `conclave/core`. */
export type TlsSource = core.TlsSource
/** @deprecated Import it from `conclave/core`. */
export type Tokens = core.Tokens
