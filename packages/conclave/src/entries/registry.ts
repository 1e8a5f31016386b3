/** Serves the service registry to clients of Consul, Eureka, DNS and Prometheus. */
export {
  type RegistryOptions,
  type RegistryProtocol,
  RegistryServer,
  serveRegistry,
} from '@conclave/registry'
