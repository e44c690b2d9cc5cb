# One release is one region of a mesh: install the chart once in each cluster, with the same secret. deploy/README.md helps to choose.

image:
  repository: meridian
  tag: ""                  # default: the chart's appVersion
  pullPolicy: IfNotPresent

region: ""                 # Required, such as us-east or eu-west
url: ""                    # Required: how clients reach this region, such as wss://call.example.org. Any node serves any room.

# A Secret with keys.yaml (API keys), issuer.pem (of 'meridian ca issuer') and admin-token (16 characters or more). Required:
#   kubectl create secret generic meridian --from-file=keys.yaml --from-file=issuer.pem --from-literal=admin-token="$(openssl rand -hex 16)"
# With backup-key ('openssl rand -hex 32'; keep a copy) the nodes keep daily backups, on their disks unless config names a bucket.
# Its other files, such as the keys for push, are in /etc/meridian/secret as well.
secret: meridian

# Variables of the container, as in a pod. They set keys that must not stand in a ConfigMap: MERIDIAN_CALLS_DATABASE sets calls.database.
env: []                    # such as [{name: MERIDIAN_CALLS_DATABASE, valueFrom: {secretKeyRef: {name: postgres-app, key: uri}}}]
envFrom: []                # such as [{secretRef: {name: meridian-platform}}]
restartOnSecretChange: false # true: 'helm upgrade' replaces the pods if one of these Secrets has changed

bootstrap: false           # true in the first region of a new mesh
seeds: []                  # nodes of other regions, such as 203.0.113.10:7946; required unless bootstrap

# Nodes with a disk. They are the Raft voters; edges (node.ephemeral) vote only while the mesh has fewer than three of these.
nodes:
  replicas: 3
  storage: 1Gi
  storageClass: ""

# Nodes without a disk, whose number follows the load. They need network: host.
edges:
  enabled: false
  min: 1
  max: 10
  # Target of meridian_node_cpu_ratio, which prometheus-adapter or KEDA must provide as a pod metric.
  cpuRatio: 600m

drainDeadline: 2m          # time in which clients move to other nodes before a pod ends

# How clients' media and other nodes reach each pod. A machine runs one pod of a release.
#   host          at ports of its machine (hostNetwork), which the Pod Security levels baseline and restricted forbid
#   NodePort      at node ports of its machine, through a Service of its own
#   LoadBalancer  at a load balancer of its own, with an address that you have reserved
network: host

# With NodePort only http counts. With host, ports below 1024 work only if the machine's net.ipv4.ip_unprivileged_port_start allows them.
ports: {http: 7880, mesh: 7946, mediaUDP: 7882, mediaTCP: 7881}

# With host or NodePort: for machines that are each behind a 1:1 NAT, as on EKS, GKE and AKS.
publicAddress:
  find: false              # true: each node finds its public address, and gives it to clients and other nodes; false: they get the machine's own
  stunServers: []          # best two servers that tell it, such as stun.example.org:3478; required with find, unless seeds has public addresses

# With host: addresses that clients use for media; empty: the machine's own. All pods get the same list.
mediaAddresses: []

# With NodePort: each pod takes the next three ports, for the mesh (UDP), media over UDP and media over TCP. No other Service may have them.
firstNodePort: 30000

# With LoadBalancer.
loadBalancers:
  # One entry for each pod, in their order. A change of this list restarts all pods, so it may have spare entries. The address also becomes
  # the Service's loadBalancerIP, unless the entry has annotations, which then have to ask the cloud for it.
  pods: []                 # such as [{address: 203.0.113.10}, {address: 203.0.113.11, annotations: {…}}]
  annotations: {}          # for all these Services
  class: ""                # their loadBalancerClass; Kubernetes refuses to change it later
  splitProtocols: false    # true: one Service for UDP and one for TCP share the address, for clouds that cannot mix protocols

# Without host: how clients reach one pod, such as wss://{pod}.call.example.org, where {pod} is the pod's name.
# TURN and probing use it.
podURL: ""

# A Secret of type kubernetes.io/tls for the names of url and podURL. The nodes then do TLS themselves, at port 443 of the Services.
tlsSecret: ""

# An Ingress for the names of url and podURL, in place of tlsSecret.
ingress:
  enabled: false
  className: ""
  annotations: {}
  tlsSecret: ""            # the certificate that the ingress controller shows; empty: its default

service:
  type: ClusterIP          # for the HTTP port, behind an Ingress with TLS; LoadBalancer works as well
  annotations: {}

# Listeners for encoders such as OBS, behind one Service for all pods. They need the image with ffmpeg, and MERIDIAN_PROJECTS_SEAL_KEY in env or envFrom.
encoders:
  enabled: false
  host: ""                 # Required: the name in the encoders' URLs, such as live.example.org. Point it at the Service.
  from: []                 # Required with LoadBalancer: the networks that it admits, such as [203.0.113.0/24], or [0.0.0.0/0] for all
  ports: {rtmp: 1935, rtmps: 1936, srt: 9000} # 0 closes one. RTMPS is open only if the nodes do TLS themselves, as with tlsSecret.
  service:
    type: LoadBalancer     # NodePort uses the ports as node ports. ClusterIP is for a gateway of yours, or for the machines' ports with network: host.
    annotations: {}
    class: ""              # its loadBalancerClass
    splitProtocols: false  # true: one Service for TCP and one for UDP, which have to share an address
    address: ""            # its loadBalancerIP

resources:
  requests: {cpu: "2", memory: 1Gi}
nodeSelector: {}
tolerations: []

config: {}                 # any other key of deploy/meridian.yaml
