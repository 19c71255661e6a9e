{{- with .Values.gateways.minAvailable -}}
# Agents serve the Gateways, but a drain ignores the pods of a DaemonSet, and with them their budget.
# Each of these idle pods stands for the agent of one gateway node, and is ready while that agent is.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: grapevine-gateway
  namespace: {{ $.Release.Namespace }}
  labels: {{ include "grapevine.labels" "gateway" }}
spec:
  replicas: {{ add1 . }}
  strategy:
    rollingUpdate: { maxSurge: 0, maxUnavailable: 1 }
  selector:
    matchLabels: {{ include "grapevine.labels" "gateway" }}
  template:
    metadata:
      labels: {{ include "grapevine.labels" "gateway" }}
    spec:
      automountServiceAccountToken: false
      hostNetwork: true
      enableServiceLinks: false
      priorityClassName: system-cluster-critical
      nodeSelector: { node-restriction.kubernetes.io/grapevine-gateway: "true" }
      # Not all taints: it would return to a node that is being drained.
      tolerations: {{ $.Values.gateways.tolerations | default list | toJson }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{ include "grapevine.labels" "gateway" }}
      {{- include "grapevine.pullSecrets" $ | nindent 6 }}
      containers:
        - name: placeholder
          {{- include "grapevine.image" $ | nindent 10 }}
          command: [sh, -c, "trap exit TERM; while true; do sleep 86400 & wait; done"]
          {{- include "grapevine.unprivileged" $ | nindent 10 }}
          readinessProbe:
            httpGet: { host: 127.0.0.1, port: 15000, path: /readyz }
            periodSeconds: 2
            timeoutSeconds: 5
          resources: { requests: { cpu: 1m, memory: 8Mi } }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: grapevine-gateway, namespace: {{ $.Release.Namespace }} }
spec:
  minAvailable: {{ . }}
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{ include "grapevine.labels" "gateway" }}
{{- end }}
