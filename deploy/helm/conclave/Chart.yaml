apiVersion: v2
name: conclave
description: Three Conclave hubs, or your nodes on Apache ZooKeeper, with a store and backups
type: application
version: 0.11.0
appVersion: 0.11.0
kubeVersion: '>=1.27.0-0'
