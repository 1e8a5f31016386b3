# A cluster on one machine, with the embedded server. docs/guides/compose.md has the steps.

name: conclave

x-conclave: &conclave
  image: ${CONCLAVE_IMAGE:?name the image with your tasks in .env}
  user: '1000:1000'
  init: true
  restart: unless-stopped
  cap_drop: [ALL]
  security_opt: ['no-new-privileges:true']
  logging: { driver: local }

x-environment: &environment
  CONCLAVE_CLIENT_CONFIG: /etc/conclave/client.json
  CONCLAVE_CLUSTER: ${CONCLAVE_CLUSTER:-default}
  CONCLAVE_COMMAND: node_modules/conclave/bin/conclave.js
  CONCLAVE_LOG_FORMAT: json

x-client: &client { source: client, target: /etc/conclave/client.json }
x-scripts: &scripts ../helm/conclave/scripts:/etc/conclave/scripts:ro

services:
  server:
    <<: *conclave
    entrypoint: [node, node_modules/conclave/bin/conclave.js, server]
    command: [--data-dir=/data, --host=0.0.0.0, --port=2181]
    environment: { CONCLAVE_LOG_FORMAT: json }
    volumes: ['data:/data']

  node:
    <<: *conclave
    entrypoint: [node, node_modules/conclave/bin/conclave.js, join]
    command:
      - --cluster=${CONCLAVE_CLUSTER:-default}
      - --tasks=${CONCLAVE_TASKS:-./tasks.js}
      - --store=/store
      - --health-port=8081
      - --health-host=127.0.0.1
    environment:
      <<: *environment
      NODE_OPTIONS: --max-old-space-size=2304
    mem_limit: 3g
    scale: 2
    stop_grace_period: 40s
    configs: [*client]
    volumes: ['store:/store']
    depends_on: [server]
    healthcheck:
      test: [CMD, node, -e, "fetch('http://127.0.0.1:8081/readyz').then(r => process.exit(r.ok ? 0 : 1))"]
      interval: 10s
      start_period: 60s

  gateway:
    <<: *conclave
    entrypoint: [node, node_modules/conclave/bin/conclave.js, dashboard]
    command:
      - --cluster=${CONCLAVE_CLUSTER:-default}
      - --host=0.0.0.0
      - --port=8080
      - --tokens=/etc/conclave/tokens.json
    environment: *environment
    configs: [*client, { source: tokens, target: /etc/conclave/tokens.json }]
    volumes: ['store:/store']
    # The gateway speaks plain HTTP here, so other machines must not reach it.
    ports: ['127.0.0.1:8080:8080']
    depends_on:
      node: { condition: service_healthy }

  backup:
    <<: *conclave
    entrypoint: [sh, -c]
    command: ['while :; do node /etc/conclave/scripts/operate.mjs back-up 48; sleep 3600; done']
    environment: *environment
    configs: [*client]
    volumes: [*scripts, 'store:/store', 'backups:/backups']
    depends_on:
      node: { condition: service_healthy }

  restore:
    <<: *conclave
    profiles: [restore]
    restart: 'no'
    entrypoint: [node, /etc/conclave/scripts/operate.mjs, restore]
    command: ['']
    environment: *environment
    configs: [*client]
    volumes: [*scripts, 'store:/store', 'backups:/backups:ro']

configs:
  client:
    content: |
      {
        "connect": "server:2181",
        "auth": [{ "scheme": "digest", "auth": "conclave:${CONCLAVE_PASSWORD:?write a random password to .env}" }]
      }
  tokens:
    content: |
      {
        "tokens": [
          { "name": "operator", "scope": "operate", "token": "${OPERATOR_TOKEN:?write a random token to .env}" },
          { "name": "prometheus", "scope": "figures", "token": "${PROMETHEUS_TOKEN:?write a random token to .env}" }
        ]
      }

volumes:
  data:
  store:
  backups:
