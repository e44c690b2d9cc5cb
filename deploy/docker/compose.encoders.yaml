# Adds ffmpeg and listeners for encoders to the mesh of compose.yaml. Prepare as that file says, and then:
#
#   echo "MERIDIAN_PROJECTS_SEAL_KEY=$(openssl rand -hex 32)" >> .env   # once: it encrypts the stream keys in the volumes
#   MERIDIAN_KEYS="app=$(openssl rand -hex 32)" docker compose -f compose.yaml -f compose.encoders.yaml up --build
#
# As in 'meridian dev', a node takes RTMP at its HTTP port + 4, and SRT at + 5. For encoders on other machines set MERIDIAN_INGRESS_HOST to this
# machine's address.
x-node: &node
  image: meridian:ffmpeg
  build: {target: ffmpeg}

x-environment: &environment
  MERIDIAN_INGRESS_HOST: ${MERIDIAN_INGRESS_HOST:-127.0.0.1}
  MERIDIAN_PROJECTS_SEAL_KEY: ${MERIDIAN_PROJECTS_SEAL_KEY:?a key from openssl rand -hex 32}

services:
  us-east:
    <<: *node
    environment:
      <<: *environment
      MERIDIAN_INGRESS_RTMP: 0.0.0.0:7884
      MERIDIAN_INGRESS_SRT: 0.0.0.0:7885
    ports: ["7884:7884", "7885:7885/udp"]
  eu-west:
    <<: *node
    environment:
      <<: *environment
      MERIDIAN_INGRESS_RTMP: 0.0.0.0:7894
      MERIDIAN_INGRESS_SRT: 0.0.0.0:7895
    ports: ["7894:7894", "7895:7895/udp"]
  ap-south:
    <<: *node
    environment:
      <<: *environment
      MERIDIAN_INGRESS_RTMP: 0.0.0.0:7904
      MERIDIAN_INGRESS_SRT: 0.0.0.0:7905
    ports: ["7904:7904", "7905:7905/udp"]
