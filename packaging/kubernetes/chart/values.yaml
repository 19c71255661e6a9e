image:
  # Build packaging/Dockerfile, and push it to a registry of yours.
  repository: localhost/grapevine
  # Empty: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# The mesh. It is equal in all its clusters, and is the setting `cluster` of its hosts.
# An upgrade can change neither of these two.
mesh: default
trustDomain: cluster.local
# This cluster: a DNS label of at most 20 characters, unique in the mesh.
clusterName: k8s
region: ""
# HOST:PORT of members outside this cluster.
join: []
# "cluster": the bridges create the root of trust. "offline": you supply their certificates.
authority: cluster

logLevel: info
# Serves /metrics and the dashboard on the nodes' addresses, and not only on their loopback.
# Agents have port 15000, and bridges 15020.
exposeAdmin: false
# Variables for agents and bridges, such as OTEL_EXPORTER_OTLP_ENDPOINT.
env: {}

agent:
  # Where the container runtime mounts the network namespaces of pods.
  netnsDir: /var/run/netns
  dataDir: /var/lib/grapevine-node
  dataThreads: 0
  # The time in which other agents learn of a successor before its predecessor ends.
  minReadySeconds: 5
  # How many nodes are upgraded at once.
  maxSurge: 1
  nodeSelector: { kubernetes.io/os: linux }
  tolerations: [{ operator: Exists }]
  resources: { requests: { cpu: 100m, memory: 256Mi } }

bridge:
  # One for each node at most.
  replicas: 2
  nodeSelector: { kubernetes.io/os: linux }
  tolerations: []
  resources: { requests: { cpu: 50m, memory: 192Mi } }

gateways:
  # Lets the agents of all nodes listen below port 1024.
  lowPorts: false
  # Lets the bridges read the Secrets of all namespaces, for the certificates of Gateways.
  secrets: false
  # Gateways that name no address get one of these each; the gateway nodes must have them.
  addresses: []
  # Drains leave this many gateway nodes in service. Label at least one more first. 0: no budget.
  minAvailable: 0
  # For that budget, if the gateway nodes have taints.
  tolerations: []
