/** The HTTP API and the dashboard, for your own program. `/api/v1/openapi.json` describes the fields of the answers. */
export {
  contract,
  type DiscoveryControls,
  type DiscoveryView,
  type DistributionView,
  type EnsembleControls,
  type EnsembleView,
  Gateway,
  type GatewayOptions,
  type HerdOptions,
  type HerdView,
  HttpError,
  type Lesson,
  type Lessons,
  type Moment,
  type NodeControls,
  type PastTree,
  type PastZnode,
  type TreeHistory,
} from '@conclave/gateway'
export { startGateway } from '@conclave/host/connect/gateway'
export { lessons } from '@conclave/host/lessons/lessons'
export { nodeControls } from '@conclave/host/local-cluster/node-controls'
