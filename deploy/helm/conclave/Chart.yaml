apiVersion: v2
name: conclave
description: A Conclave cluster with Apache ZooKeeper, your nodes, the gateway, a store and backups
type: application
version: 0.5.0
appVersion: 0.5.0
kubeVersion: '>=1.27.0-0'
