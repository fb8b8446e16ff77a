# One server with its database. Without the echo and the final settee-0, three nodes start.
#   sh deploy/secrets.sh deploy/secrets settee-0 settee-1 settee-2
#   echo SETTEE_CLUSTER_SINGLE=true >> deploy/secrets/secrets.env
#   docker compose -f deploy/compose.yaml up --build --wait settee-0
name: settee

x-node: &node
  build: { context: .., dockerfile: deploy/Dockerfile }
  env_file: secrets/secrets.env
  depends_on:
    postgres: { condition: service_healthy }
  networks: [default, journal]
  restart: unless-stopped
  # Must be longer than --stop-limit.
  stop_grace_period: 30s
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ['no-new-privileges:true']

x-environment: &environment
  SETTEE_TLS_CA: /etc/settee/node/ca.crt
  SETTEE_TLS_CERT: /etc/settee/node/tls.crt
  SETTEE_TLS_KEY: /etc/settee/node/tls.key
  SETTEE_LOGIN_ENABLED: 'true'
  SETTEE_LOGIN_ADMIN_PASSWORD_FILE: /etc/settee/node/admin-password

services:
  settee-0:
    <<: *node
    environment:
      <<: *environment
      SETTEE_CLUSTER_ADVERTISE: settee-0
      SETTEE_TX_ADVERTISE: settee-0:8091
    ports: ['127.0.0.1:7091:7091']
    volumes: ['settee-0:/var/lib/settee', './secrets/node:/etc/settee/node:ro,z']

  settee-1:
    <<: *node
    environment:
      <<: *environment
      SETTEE_CLUSTER_ADVERTISE: settee-1
      SETTEE_TX_ADVERTISE: settee-1:8091
    ports: ['127.0.0.1:7191:7091']
    volumes: ['settee-1:/var/lib/settee', './secrets/node:/etc/settee/node:ro,z']

  settee-2:
    <<: *node
    environment:
      <<: *environment
      SETTEE_CLUSTER_ADVERTISE: settee-2
      SETTEE_TX_ADVERTISE: settee-2:8091
    ports: ['127.0.0.1:7291:7091']
    volumes: ['settee-2:/var/lib/settee', './secrets/node:/etc/settee/node:ro,z']

  # The database has no TLS, so it is on a network that only the nodes can reach.
  postgres:
    image: postgres:18
    environment:
      POSTGRES_USER: settee
      POSTGRES_PASSWORD_FILE: /run/secrets/postgres-password
    secrets: [postgres-password]
    networks: [journal]
    restart: unless-stopped
    volumes: ['postgres:/var/lib/postgresql']
    healthcheck:
      # Check over TCP, because the Unix socket already answers while the database is being initialized.
      test: [CMD, pg_isready, -h, 127.0.0.1, -U, settee]
      interval: 2s
      retries: 30

networks:
  journal: { internal: true }

secrets:
  postgres-password: { file: secrets/postgres-password }

volumes: { settee-0: {}, settee-1: {}, settee-2: {}, postgres: {} }
