# Three sites on one machine, to try Tandem: docs/operating/containers.md.
#
#   cargo xtask image                         makes the image
#   docker compose up --detach                certificates, six containers, a cluster, the queue sales at 8000
#   docker compose run --rm tandem cluster status

x-any: &any
  image: ${TANDEM_IMAGE:-tandem:latest}
  pull_policy: never
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-prepare: &prepare
  <<: *any
  network_mode: none
  depends_on:
    certs: { condition: service_completed_successfully }

x-relay: &relay
  <<: *any
  command: [tandem-relay, --config, /etc/tandem/relay/node.toml]
  user: "10002:10001"
  tmpfs: ["/run/tandem:uid=10002,gid=10001,mode=0700"]
  restart: unless-stopped
  # It gives its calls to other relays first.
  stop_grace_period: 10s
  ulimits: { nofile: 8192, core: 0 }
  healthcheck:
    test: [CMD, tandem, probe, "http://127.0.0.1:9471/readyz"]
    interval: 5s
    timeout: 3s

x-node: &node
  <<: *any
  command: [tandem, node, --config, /etc/tandem/node/node.toml]
  # The first process of a container cannot be frozen by a drill.
  init: true
  restart: unless-stopped
  stop_grace_period: 30s
  ulimits: { nofile: 65536, core: 0 }
  # Healthy while it takes calls. Nothing waits for that: it takes none before it is a member.
  healthcheck:
    test: [CMD, tandem, probe, "http://127.0.0.1:9470/readyz"]
    interval: 5s
    timeout: 3s
    start_period: 60s

services:
  certs:
    <<: *any
    command: tandem cluster certs --dir /etc/tandem/certs --node lon-1 --node par-1 --node ber-1
    network_mode: none
    volumes: ["certs:/etc/tandem/certs"]

  lon-prepare:
    <<: *prepare
    command: tandem-prepare 0
    volumes:
      - ./plan:/etc/tandem/plan:ro
      - certs:/etc/tandem/certs:ro
      - lon-node-settings:/etc/tandem/node
      - lon-relay-settings:/etc/tandem/relay
  lon-relay:
    <<: *relay
    depends_on:
      lon-prepare: { condition: service_completed_successfully }
    volumes: ["lon-relay-settings:/etc/tandem/relay:ro"]
    networks:
      default: { ipv4_address: 172.30.77.11 }
  lon-node:
    <<: *node
    depends_on:
      lon-relay: { condition: service_started }
    volumes: ["lon-node-settings:/etc/tandem/node:ro", "lon-data:/var/lib/tandem"]
    networks:
      default: { ipv4_address: 172.30.77.10 }

  par-prepare:
    <<: *prepare
    command: tandem-prepare 1
    volumes:
      - ./plan:/etc/tandem/plan:ro
      - certs:/etc/tandem/certs:ro
      - par-node-settings:/etc/tandem/node
      - par-relay-settings:/etc/tandem/relay
  par-relay:
    <<: *relay
    depends_on:
      par-prepare: { condition: service_completed_successfully }
    volumes: ["par-relay-settings:/etc/tandem/relay:ro"]
    networks:
      default: { ipv4_address: 172.30.77.21 }
  par-node:
    <<: *node
    depends_on:
      par-relay: { condition: service_started }
    volumes: ["par-node-settings:/etc/tandem/node:ro", "par-data:/var/lib/tandem"]
    networks:
      default: { ipv4_address: 172.30.77.20 }

  ber-prepare:
    <<: *prepare
    command: tandem-prepare 2
    volumes:
      - ./plan:/etc/tandem/plan:ro
      - certs:/etc/tandem/certs:ro
      - ber-node-settings:/etc/tandem/node
      - ber-relay-settings:/etc/tandem/relay
  ber-relay:
    <<: *relay
    depends_on:
      ber-prepare: { condition: service_completed_successfully }
    volumes: ["ber-relay-settings:/etc/tandem/relay:ro"]
    networks:
      default: { ipv4_address: 172.30.77.31 }
  ber-node:
    <<: *node
    depends_on:
      ber-relay: { condition: service_started }
    volumes: ["ber-node-settings:/etc/tandem/node:ro", "ber-data:/var/lib/tandem"]
    networks:
      default: { ipv4_address: 172.30.77.30 }

  found:
    <<: *any
    command: tandem-found
    depends_on: [lon-node, par-node, ber-node]
    volumes: ["./plan:/etc/tandem/plan:ro", "certs:/etc/tandem/certs:ro"]

  # The command line, with the operator's certificate; `up` does not start it.
  tandem:
    <<: *any
    profiles: [desk]
    entrypoint: [tandem]
    command: [--help]
    environment:
      TANDEM_NODE: 172.30.77.10:7200,172.30.77.20:7200,172.30.77.30:7200
    volumes: ["./plan:/etc/tandem/plan:ro", "certs:/etc/tandem/certs:ro"]

networks:
  # No port is published: addresses stand in SIP and SDP, and this machine reaches them as they are.
  default:
    ipam:
      config:
        # Containers without an address of their own get one of the upper half.
        - { subnet: 172.30.77.0/24, gateway: 172.30.77.1, ip_range: 172.30.77.128/25 }

volumes:
  certs:
  lon-node-settings:
  lon-relay-settings:
  lon-data:
  par-node-settings:
  par-relay-settings:
  par-data:
  ber-node-settings:
  ber-relay-settings:
  ber-data:
