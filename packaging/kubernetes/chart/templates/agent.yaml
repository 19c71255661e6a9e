apiVersion: v1
kind: ServiceAccount
metadata: { name: grapevine-agent, namespace: {{ .Release.Namespace }} }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: grapevine-agent }
rules:
  - { apiGroups: [""], resources: [pods, services, namespaces, nodes], verbs: [list, watch] }
  - { apiGroups: [networking.k8s.io], resources: [networkpolicies], verbs: [list, watch] }
---
{{ include "grapevine.binding" (list . "grapevine-agent" "ClusterRole") }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { name: grapevine-agent, namespace: {{ .Release.Namespace }} }
rules:
  - { apiGroups: [""], resources: [configmaps], resourceNames: [grapevine-trust], verbs: [get] }
  - { apiGroups: [""], resources: [configmaps], resourceNames: [grapevine-namespaces], verbs: [list, watch] }
  - { apiGroups: [apps], resources: [daemonsets], resourceNames: [grapevine-agent], verbs: [get] }
---
{{ include "grapevine.binding" (list . "grapevine-agent" "Role") }}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: grapevine-agent
  namespace: {{ .Release.Namespace }}
  labels: {{ include "grapevine.labels" "agent" }}
spec:
  selector:
    matchLabels: {{ include "grapevine.labels" "agent" }}
  minReadySeconds: {{ .Values.agent.minReadySeconds }}
  updateStrategy:
    rollingUpdate: { maxSurge: {{ .Values.agent.maxSurge }}, maxUnavailable: 0 }
  template:
    metadata:
      labels: {{ include "grapevine.labels" "agent" }}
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
      nodeSelector: {{ toJson .Values.agent.nodeSelector }}
      tolerations: {{ toJson .Values.agent.tolerations }}
      {{- include "grapevine.pullSecrets" . | nindent 6 }}
      containers:
        - name: agent
          {{- include "grapevine.image" . | nindent 10 }}
          args: [agent, --kubernetes, node]
          # Only a small parent process has these. The agent is its child, and runs as 47946 with NET_BIND_SERVICE at most.
          securityContext:
            runAsUser: 0
            allowPrivilegeEscalation: true
            readOnlyRootFilesystem: true
            appArmorProfile: { type: Unconfined }
            capabilities:
              drop: [ALL]
              add: [NET_ADMIN, SYS_ADMIN, SYS_PTRACE, SETUID, SETGID, CHOWN, DAC_OVERRIDE{{ if .Values.gateways.lowPorts }}, SETPCAP, NET_BIND_SERVICE{{ end }}]
          env:
            {{- include "grapevine.env" . | nindent 12 }}
            # It sees all processes of the node, so it must share its id with none, least of all a bridge.
            - { name: GRAPEVINE_CAPTURE_USER, value: "47946" }
            - { name: GRAPEVINE_ADMIN, value: "{{ include "grapevine.adminHost" . }}:15000" }
            - { name: GRAPEVINE_DATA_THREADS, value: {{ quote .Values.agent.dataThreads }} }
            - { name: GRAPEVINE_LABEL, value: gateway=true }
          startupProbe:
            exec: { command: [test, -e, /run/grapevine/ready] }
            periodSeconds: 1
            timeoutSeconds: 5
            # A restart would not help an agent that waits for a bridge.
            failureThreshold: 86400
          readinessProbe:
            exec: { command: [sh, -c, 'test -e /run/grapevine/ready && {{ include "grapevine.hasHeartbeat" . }}'] }
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 2
          livenessProbe:
            exec: { command: [sh, -c, '{{ include "grapevine.hasHeartbeat" . }}'] }
            periodSeconds: 5
            timeoutSeconds: 20
            failureThreshold: 4
            # A frozen agent cannot drain.
            terminationGracePeriodSeconds: 5
          resources: {{ toJson .Values.agent.resources }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/grapevine }
            - { name: run, mountPath: /run/grapevine }
            - { name: netns, mountPath: /host/netns, mountPropagation: HostToContainer, readOnly: true }
            - { name: token, mountPath: /var/run/secrets/grapevine, readOnly: true }
      volumes:
        - { name: data, hostPath: { path: {{ quote .Values.agent.dataDir }}, type: DirectoryOrCreate } }
        - { name: run, emptyDir: {} }
        - { name: netns, hostPath: { path: {{ quote .Values.agent.netnsDir }}, type: DirectoryOrCreate } }
        - name: token
          projected:
            sources: [{ serviceAccountToken: { audience: grapevine, path: token, expirationSeconds: 3600 } }]
