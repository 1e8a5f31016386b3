# A hub, three replicas of the quick start's service, and a load balancer. Copy this file into your project.
# docs/guides/compose.md has the steps.

x-service: &service
  build: .
  init: true
  restart: unless-stopped
  cap_drop: [ALL]
  security_opt: ['no-new-privileges:true']
  logging: { driver: local }
  stop_grace_period: 30s

x-replica: &replica
  <<: *service
  command: [node, --import, tsx, app.ts]
  environment:
    PORT: 3000
    CONCLAVE_CONNECT: ${CONCLAVE_CONNECT:?write the output of conclave hub init to .env}
  # Check a route that needs neither the leader nor the hub.
  healthcheck:
    test:
      - CMD
      - node
      - -e
      - "fetch('http://' + os.hostname() + ':3000/version').then(r => process.exit(r.ok ? 0 : 1))"
    interval: 5s
    start_period: 60s
  depends_on:
    hub: { condition: service_healthy }

services:
  hub:
    <<: *service
    # The first flag keeps V8 from discarding the optimized code of an idle hub.
    command:
      [
        node,
        --no-memory-reducer,
        /app/node_modules/conclave/bin/conclave.js,
        hub,
        --host=0.0.0.0,
        --dashboard-host=0.0.0.0,
        --data=/data,
        --backups=/backups,
      ]
    environment:
      CONCLAVE_HUB_KEY: ${CONCLAVE_HUB_KEY:?write the output of conclave hub init to .env}
      CONCLAVE_HUB_ACCESS: ${CONCLAVE_HUB_ACCESS:?write the output of conclave hub init to .env}
    volumes: ['data:/data', 'backups:/backups']
    # The dashboard speaks plain HTTP here, so other machines must not reach it.
    ports: ['127.0.0.1:7001:7001']
    healthcheck:
      test: [CMD, node, -e, "fetch('http://127.0.0.1:7000/readyz').then(r => process.exit(r.ok ? 0 : 1))"]
      interval: 10s
      start_period: 60s

  # Each replica is a separate service, because Compose replaces all containers of a service at once.
  shop-1: *replica
  shop-2: *replica
  shop-3: *replica

  balancer:
    image: haproxy:3.2
    command: [haproxy, -db, -f, /haproxy.cfg]
    configs: [{ source: haproxy, target: /haproxy.cfg }]
    ports: ['8080:8080']
    restart: unless-stopped
    cap_drop: [ALL]
    security_opt: ['no-new-privileges:true']
    logging: { driver: local }

configs:
  haproxy:
    content: |
      global
        maxconn 4000
      # A new container may have a new address, so keep asking Docker's DNS server.
      resolvers docker
        nameserver docker 127.0.0.11:53
      listen shop
        bind :8080
        mode http
        # Only these routes are public. Many routers would resolve /search/../gather to the internal route /gather.
        http-request deny unless { path_beg /search/ } || { path /version }
        http-request deny if { path_reg -i (\.|%2e){2} }
        # Forward only the checked path, because routers parse a malformed absolute URL differently.
        http-request set-uri %[pathq]
        balance roundrobin
        timeout connect 1s
        timeout check 5s
        timeout client 60s
        timeout server 60s
        option http-server-close
        # Try another replica if the connection fails. A request that was sent is never repeated.
        option redispatch 1
        # A replica stops offering keep-alive one second before it closes its port. This check notices that in time.
        option tcp-check
        tcp-check send "GET /version HTTP/1.1\r\nHost: shop\r\n\r\n"
        tcp-check expect string "HTTP/1.1 200"
        tcp-check expect string keep-alive
        default-server check inter 250ms fall 1 resolvers docker init-addr none
        server shop-1 shop-1:3000
        server shop-2 shop-2:3000
        server shop-3 shop-3:3000

volumes:
  data:
  backups:
