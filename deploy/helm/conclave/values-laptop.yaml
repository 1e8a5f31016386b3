# Three hubs on a one-node cluster with two cores, for development. They stop while that node is down.
hub:
  separateMachines: false
  cpu: 0.1
  memory: 1536Mi
  memoryRequest: 384Mi
  size: 2Gi
store:
  enabled: false
backup:
  size: 2Gi
