# A mesh of three regions in containers on one machine, with one node in each. From this folder:
#
#   make -C ../.. build
#   ../../bin/meridian ca init --dir ca && ../../bin/meridian ca issuer --dir ca --out issuer.pem && sudo chown 65532 issuer.pem
#   MERIDIAN_KEYS="app=$(openssl rand -hex 32)" docker compose up --build
#
# The nodes are at http://127.0.0.1:7880, 7890 and 7900. For clients on other machines set MERIDIAN_MEDIA_ADDRESSES to this machine's address.
# compose.encoders.yaml adds RTMP, SRT and ffmpeg.
name: meridian

x-node: &node
  image: meridian
  build:
    context: ../..
    dockerfile: deploy/docker/Dockerfile
  restart: unless-stopped
  stop_grace_period: 80s
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  command: [serve, --config, /etc/meridian/meridian.yaml]

x-environment: &environment
  MERIDIAN_KEYS: ${MERIDIAN_KEYS:?app=SECRET, of 32 characters or more}
  MERIDIAN_HTTP_OPEN_TOKENS: "true" # anyone who reaches the ports may call: for tests only
  MERIDIAN_HTTP_ALLOW_FAKE_ADDRESS: "true"
  MERIDIAN_MEDIA_ADDRESSES: ${MERIDIAN_MEDIA_ADDRESSES:-127.0.0.1}

services:
  us-east:
    <<: *node
    environment:
      <<: *environment
      MERIDIAN_NODE_ID: us-east
      MERIDIAN_NODE_REGION: us-east
      MERIDIAN_MESH_ADVERTISE: 172.30.7.11:7946
      MERIDIAN_MESH_BOOTSTRAP: "true"
      MERIDIAN_HTTP_URL: ws://127.0.0.1:7880
      MERIDIAN_MEDIA_UDP_PORT: "7882"
      MERIDIAN_MEDIA_TCP_PORT: "7881"
    ports: ["7880:7880", "7881:7881", "7882:7882/udp"]
    networks: {mesh: {ipv4_address: 172.30.7.11}}
    volumes: ["./issuer.pem:/etc/meridian/issuer.pem:ro", "./node.yaml:/etc/meridian/meridian.yaml:ro", "us-east:/var/lib/meridian"]
  eu-west:
    <<: *node
    environment:
      <<: *environment
      MERIDIAN_NODE_ID: eu-west
      MERIDIAN_NODE_REGION: eu-west
      MERIDIAN_MESH_ADVERTISE: 172.30.7.12:7946
      MERIDIAN_MESH_SEEDS: 172.30.7.11:7946
      MERIDIAN_HTTP_URL: ws://127.0.0.1:7890
      MERIDIAN_MEDIA_UDP_PORT: "7892"
      MERIDIAN_MEDIA_TCP_PORT: "7891"
    ports: ["7890:7880", "7891:7891", "7892:7892/udp"]
    networks: {mesh: {ipv4_address: 172.30.7.12}}
    volumes: ["./issuer.pem:/etc/meridian/issuer.pem:ro", "./node.yaml:/etc/meridian/meridian.yaml:ro", "eu-west:/var/lib/meridian"]
  ap-south:
    <<: *node
    environment:
      <<: *environment
      MERIDIAN_NODE_ID: ap-south
      MERIDIAN_NODE_REGION: ap-south
      MERIDIAN_MESH_ADVERTISE: 172.30.7.13:7946
      MERIDIAN_MESH_SEEDS: 172.30.7.11:7946
      MERIDIAN_HTTP_URL: ws://127.0.0.1:7900
      MERIDIAN_MEDIA_UDP_PORT: "7902"
      MERIDIAN_MEDIA_TCP_PORT: "7901"
    ports: ["7900:7880", "7901:7901", "7902:7902/udp"]
    networks: {mesh: {ipv4_address: 172.30.7.13}}
    volumes: ["./issuer.pem:/etc/meridian/issuer.pem:ro", "./node.yaml:/etc/meridian/meridian.yaml:ro", "ap-south:/var/lib/meridian"]

networks:
  mesh:
    ipam: {config: [{subnet: 172.30.7.0/24}]}

volumes: {us-east: {}, eu-west: {}, ap-south: {}}
