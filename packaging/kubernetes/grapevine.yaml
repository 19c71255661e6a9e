# Rendered from the chart by `npm run manifest`. Apply chart/crds with it.
apiVersion: v1
kind: Namespace
metadata: { name: grapevine-system, labels: { pod-security.kubernetes.io/enforce: privileged } }
---
# Source: grapevine/templates/agent.yaml
apiVersion: v1
kind: ServiceAccount
metadata: { name: grapevine-agent, namespace: grapevine-system }
---
# Source: grapevine/templates/agent.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: grapevine-agent }
rules:
  - { apiGroups: [""], resources: [pods, services, namespaces, nodes], verbs: [list, watch] }
  - { apiGroups: [networking.k8s.io], resources: [networkpolicies], verbs: [list, watch] }
---
# Source: grapevine/templates/agent.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: grapevine-agent }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: grapevine-agent }
subjects: [{ kind: ServiceAccount, name: grapevine-agent, namespace: grapevine-system }]
---
# Source: grapevine/templates/agent.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { name: grapevine-agent, namespace: grapevine-system }
rules:
  - { apiGroups: [""], resources: [configmaps], resourceNames: [grapevine-trust], verbs: [get] }
  - { apiGroups: [""], resources: [configmaps], resourceNames: [grapevine-namespaces], verbs: [list, watch] }
  - { apiGroups: [apps], resources: [daemonsets], resourceNames: [grapevine-agent], verbs: [get] }
---
# Source: grapevine/templates/agent.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: grapevine-agent, namespace: grapevine-system }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: grapevine-agent }
subjects: [{ kind: ServiceAccount, name: grapevine-agent, namespace: grapevine-system }]
---
# Source: grapevine/templates/agent.yaml
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: grapevine-agent
  namespace: grapevine-system
  labels: { app.kubernetes.io/name: grapevine, app.kubernetes.io/component: agent }
spec:
  selector:
    matchLabels: { app.kubernetes.io/name: grapevine, app.kubernetes.io/component: agent }
  minReadySeconds: 5
  updateStrategy:
    rollingUpdate: { maxSurge: 1, maxUnavailable: 0 }
  template:
    metadata:
      labels: { app.kubernetes.io/name: grapevine, app.kubernetes.io/component: agent }
    spec:
      serviceAccountName: grapevine-agent
      hostNetwork: true
      # The cgroups of its processes tell which pod a network namespace belongs to.
      hostPID: true
      # Otherwise only root could read the tokens.
      securityContext: { fsGroup: 47946 }
      dnsPolicy: ClusterFirstWithHostNet
      enableServiceLinks: false
      priorityClassName: system-node-critical
      terminationGracePeriodSeconds: 60
      nodeSelector: {"kubernetes.io/os":"linux"}
      tolerations: [{"operator":"Exists"}]
      imagePullSecrets: []
      containers:
        - name: agent
          image: "localhost/grapevine:0.2.0"
          imagePullPolicy: IfNotPresent
          args: [agent, --kubernetes, node]
          # Only a small parent process has these. The agent is its child, and runs as 47946 with NET_BIND_SERVICE at most.
          securityContext:
            runAsUser: 0
            allowPrivilegeEscalation: true
            readOnlyRootFilesystem: true
            appArmorProfile: { type: Unconfined }
            capabilities:
              drop: [ALL]
              add: [NET_ADMIN, SYS_ADMIN, SYS_PTRACE, SETUID, SETGID, CHOWN, DAC_OVERRIDE]
          env:
            - { name: NODE_NAME, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }
            - { name: NODE_IP, valueFrom: { fieldRef: { fieldPath: status.hostIP } } }
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: POD_NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
            - { name: GRAPEVINE_CLUSTER, value: "default" }
            - { name: GRAPEVINE_KUBERNETES_CLUSTER, value: "k8s" }
            - { name: GRAPEVINE_REGION, value: "" }
            - { name: GRAPEVINE_LOG_LEVEL, value: "info" }
            - { name: GRAPEVINE_HTTP_PROXY, value: "off" }
            - { name: GRAPEVINE_DNS, value: "off" }
            - { name: GRAPEVINE_VIP, value: "off" }
            # It sees all processes of the node, so it must share its id with none, least of all a bridge.
            - { name: GRAPEVINE_CAPTURE_USER, value: "47946" }
            - { name: GRAPEVINE_ADMIN, value: "127.0.0.1:15000" }
            - { name: GRAPEVINE_DATA_THREADS, value: "0" }
            - { name: GRAPEVINE_LABEL, value: gateway=true }
          startupProbe:
            exec: { command: [test, -e, /run/grapevine/ready] }
            periodSeconds: 1
            timeoutSeconds: 5
            # A restart would not help an agent that waits for a bridge.
            failureThreshold: 86400
          readinessProbe:
            exec: { command: [sh, -c, 'test -e /run/grapevine/ready && { ! beat=`stat -c %Y /run/grapevine/alive` || test `date +%s` -le `expr $beat + 15`; }'] }
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 2
          livenessProbe:
            exec: { command: [sh, -c, '{ ! beat=`stat -c %Y /run/grapevine/alive` || test `date +%s` -le `expr $beat + 15`; }'] }
            periodSeconds: 5
            timeoutSeconds: 20
            failureThreshold: 4
            # A frozen agent cannot drain.
            terminationGracePeriodSeconds: 5
          resources: {"requests":{"cpu":"100m","memory":"256Mi"}}
          volumeMounts:
            - { name: data, mountPath: /var/lib/grapevine }
            - { name: run, mountPath: /run/grapevine }
            - { name: netns, mountPath: /host/netns, mountPropagation: HostToContainer, readOnly: true }
            - { name: token, mountPath: /var/run/secrets/grapevine, readOnly: true }
      volumes:
        - { name: data, hostPath: { path: "/var/lib/grapevine-node", type: DirectoryOrCreate } }
        - { name: run, emptyDir: {} }
        - { name: netns, hostPath: { path: "/var/run/netns", type: DirectoryOrCreate } }
        - name: token
          projected:
            sources: [{ serviceAccountToken: { audience: grapevine, path: token, expirationSeconds: 3600 } }]
---
# Source: grapevine/templates/bridge.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: grapevine-bridge, namespace: grapevine-system }
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: { app.kubernetes.io/name: grapevine, app.kubernetes.io/component: bridge }
---
# Source: grapevine/templates/bridge.yaml
apiVersion: v1
kind: ServiceAccount
metadata: { name: grapevine-bridge, namespace: grapevine-system }
---
# Source: grapevine/templates/bridge.yaml
# The bridges list here the namespaces that they have admitted.
apiVersion: v1
kind: ConfigMap
metadata: { name: grapevine-namespaces, namespace: grapevine-system }
---
# Source: grapevine/templates/bridge.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: grapevine-bridge }
rules:
  - { apiGroups: [""], resources: [pods], verbs: [get, list, watch] }
  - { apiGroups: [""], resources: [nodes], verbs: [get, list, watch, patch] }
  - { apiGroups: [""], resources: [services, namespaces, configmaps], verbs: [list, watch] }
  - { apiGroups: [authentication.k8s.io], resources: [tokenreviews], verbs: [create] }
  - apiGroups: [gateway.networking.k8s.io, gateway.networking.x-k8s.io, grapevine.dev]
    resources: ["*"]
    verbs: [list, watch]
  - apiGroups: [gateway.networking.k8s.io, gateway.networking.x-k8s.io, grapevine.dev]
    resources: ["*/status"]
    verbs: [patch]
  # Calls through the mesh would evade these policies.
  - apiGroups: [cilium.io, crd.projectcalico.org, crd.antrea.io, policy.networking.k8s.io]
    resources:
      - ciliumnetworkpolicies
      - ciliumclusterwidenetworkpolicies
      - networkpolicies
      - globalnetworkpolicies
      - adminnetworkpolicies
      - baselineadminnetworkpolicies
      - clusternetworkpolicies
    verbs: [list]
---
# Source: grapevine/templates/bridge.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: grapevine-bridge }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: grapevine-bridge }
subjects: [{ kind: ServiceAccount, name: grapevine-bridge, namespace: grapevine-system }]
---
# Source: grapevine/templates/bridge.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { name: grapevine-bridge, namespace: grapevine-system }
rules:
  - { apiGroups: [""], resources: [secrets, configmaps], verbs: [create] }
  - { apiGroups: [coordination.k8s.io], resources: [leases], verbs: [create] }
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [grapevine-authority, grapevine-bridges]
    verbs: [get, patch, update]
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [grapevine-trust, grapevine-namespaces]
    verbs: [get, patch, update]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [grapevine-bridge]
    verbs: [get, patch, update]
---
# Source: grapevine/templates/bridge.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: grapevine-bridge, namespace: grapevine-system }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: grapevine-bridge }
subjects: [{ kind: ServiceAccount, name: grapevine-bridge, namespace: grapevine-system }]
---
# Source: grapevine/templates/bridge.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: grapevine-bridge
  namespace: grapevine-system
  labels: { app.kubernetes.io/name: grapevine, app.kubernetes.io/component: bridge }
spec:
  replicas: 2
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app.kubernetes.io/name: grapevine, app.kubernetes.io/component: bridge }
  template:
    metadata:
      labels: { app.kubernetes.io/name: grapevine, app.kubernetes.io/component: bridge }
    spec:
      serviceAccountName: grapevine-bridge
      hostNetwork: true
      dnsPolicy: Default
      enableServiceLinks: false
      priorityClassName: system-cluster-critical
      nodeSelector: {"kubernetes.io/os":"linux"}
      tolerations: [{"key":"grapevine.dev/agent-not-ready","operator":"Exists"}]
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { app.kubernetes.io/name: grapevine, app.kubernetes.io/component: bridge }
      imagePullSecrets: []
      containers:
        - name: bridge
          image: "localhost/grapevine:0.2.0"
          imagePullPolicy: IfNotPresent
          args: [agent, --kubernetes, bridge]
          securityContext:
            runAsUser: 10001
            runAsGroup: 10001
            runAsNonRoot: true
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
            seccompProfile: { type: RuntimeDefault }
          env:
            - { name: NODE_NAME, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }
            - { name: NODE_IP, valueFrom: { fieldRef: { fieldPath: status.hostIP } } }
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: POD_NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
            - { name: GRAPEVINE_CLUSTER, value: "default" }
            - { name: GRAPEVINE_KUBERNETES_CLUSTER, value: "k8s" }
            - { name: GRAPEVINE_REGION, value: "" }
            - { name: GRAPEVINE_LOG_LEVEL, value: "info" }
            - { name: GRAPEVINE_HTTP_PROXY, value: "off" }
            - { name: GRAPEVINE_DNS, value: "off" }
            - { name: GRAPEVINE_VIP, value: "off" }
            - { name: GRAPEVINE_BIND, value: "$(NODE_IP):7948" }
            - { name: GRAPEVINE_LINK_BIND, value: "$(NODE_IP):7949" }
            - { name: GRAPEVINE_ADMIN, value: "127.0.0.1:15020" }
            - { name: GRAPEVINE_JOIN, value: "$(NODE_IP):7946,$(NODE_IP):7956" }
            - { name: GRAPEVINE_DATA_THREADS, value: "0" }
            - { name: GRAPEVINE_KUBERNETES_TRUST_DOMAIN, value: "cluster.local" }
            - { name: GRAPEVINE_KUBERNETES_AUTHORITY, value: "cluster" }
            - { name: GRAPEVINE_KUBERNETES_SECRETS, value: "false" }
            - { name: GRAPEVINE_KUBERNETES_GATEWAY_ADDRESSES, value: "" }
          startupProbe:
            httpGet: { host: 127.0.0.1, port: 15020, path: /healthz }
            periodSeconds: 1
            timeoutSeconds: 5
            # A restart would not help a bridge that waits for its certificate.
            failureThreshold: 86400
          livenessProbe:
            httpGet: { host: 127.0.0.1, port: 15020, path: /healthz }
            timeoutSeconds: 10
            failureThreshold: 6
            terminationGracePeriodSeconds: 5
          readinessProbe:
            httpGet: { host: 127.0.0.1, port: 15020, path: /readyz }
            periodSeconds: 2
            timeoutSeconds: 5
          resources: {"requests":{"cpu":"50m","memory":"192Mi"}}
          volumeMounts:
            - { name: data, mountPath: /var/lib/grapevine }
            - { name: run, mountPath: /run/grapevine }
      volumes:
        - { name: data, emptyDir: {} }
        - { name: run, emptyDir: {} }

