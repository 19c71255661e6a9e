apiVersion: v1
kind: ServiceAccount
metadata: { name: grapevine-bridge, namespace: {{ .Release.Namespace }} }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: grapevine-bridge }
rules:
  - { apiGroups: [""], resources: [pods], verbs: [get, list, watch] }
  - { apiGroups: [""], resources: [nodes], verbs: [get, list, watch, patch] }
  - { apiGroups: [""], resources: [services, namespaces, configmaps], verbs: [list, watch] }
  {{- if .Values.gateways.secrets }}
  - { apiGroups: [""], resources: [secrets], verbs: [list, watch] }
  {{- end }}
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
{{ include "grapevine.binding" (list . "grapevine-bridge" "ClusterRole") }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { name: grapevine-bridge, namespace: {{ .Release.Namespace }} }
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
{{ include "grapevine.binding" (list . "grapevine-bridge" "Role") }}
---
# The bridges list here the namespaces that they have admitted.
apiVersion: v1
kind: ConfigMap
metadata: { name: grapevine-namespaces, namespace: {{ .Release.Namespace }} }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: grapevine-bridge
  namespace: {{ .Release.Namespace }}
  labels: {{ include "grapevine.labels" "bridge" }}
spec:
  replicas: {{ include "grapevine.bridges" . }}
  {{- include "grapevine.refuseChanges" . }}
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{ include "grapevine.labels" "bridge" }}
  template:
    metadata:
      labels: {{ include "grapevine.labels" "bridge" }}
    spec:
      serviceAccountName: grapevine-bridge
      hostNetwork: true
      dnsPolicy: Default
      enableServiceLinks: false
      priorityClassName: system-cluster-critical
      nodeSelector: {{ toJson .Values.bridge.nodeSelector }}
      tolerations: {{ append .Values.bridge.tolerations (dict "key" "grapevine.dev/agent-not-ready" "operator" "Exists") | toJson }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{ include "grapevine.labels" "bridge" }}
      {{- include "grapevine.pullSecrets" . | nindent 6 }}
      containers:
        - name: bridge
          {{- include "grapevine.image" . | nindent 10 }}
          args: [agent, --kubernetes, bridge]
          {{- include "grapevine.unprivileged" . | nindent 10 }}
          env:
            {{- include "grapevine.env" . | nindent 12 }}
            - { name: GRAPEVINE_BIND, value: "$(NODE_IP):7948" }
            - { name: GRAPEVINE_LINK_BIND, value: "$(NODE_IP):7949" }
            - { name: GRAPEVINE_ADMIN, value: "{{ include "grapevine.adminHost" . }}:15020" }
            - { name: GRAPEVINE_JOIN, value: {{ concat (list "$(NODE_IP):7946" "$(NODE_IP):7956") .Values.join | join "," | quote }} }
            - { name: GRAPEVINE_DATA_THREADS, value: "0" }
            - { name: GRAPEVINE_KUBERNETES_TRUST_DOMAIN, value: {{ quote .Values.trustDomain }} }
            - { name: GRAPEVINE_KUBERNETES_AUTHORITY, value: {{ quote .Values.authority }} }
            - { name: GRAPEVINE_KUBERNETES_SECRETS, value: {{ quote .Values.gateways.secrets }} }
            - { name: GRAPEVINE_KUBERNETES_GATEWAY_ADDRESSES, value: {{ join "," .Values.gateways.addresses | quote }} }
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
          resources: {{ toJson .Values.bridge.resources }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/grapevine }
            - { name: run, mountPath: /run/grapevine }
      volumes:
        - { name: data, emptyDir: {} }
        - { name: run, emptyDir: {} }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: grapevine-bridge, namespace: {{ .Release.Namespace }} }
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{ include "grapevine.labels" "bridge" }}
