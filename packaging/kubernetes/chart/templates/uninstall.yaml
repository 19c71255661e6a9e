{{- /* `helm template` prints hooks like any other object, and whatever applied this one would run it. It cannot look anything up. */ -}}
{{- if lookup "v1" "Namespace" "" "kube-system" -}}
{{- $hook := `{ helm.sh/hook: pre-delete, helm.sh/hook-delete-policy: "before-hook-creation,hook-succeeded" }` -}}
# Agents remove their rules only if they can see that their DaemonSet is being deleted, so it must go before their RBAC.
apiVersion: v1
kind: ServiceAccount
metadata: { name: grapevine-uninstall, namespace: {{ .Release.Namespace }} }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { name: grapevine-uninstall, namespace: {{ .Release.Namespace }} }
rules:
  - { apiGroups: [apps], resources: [daemonsets], resourceNames: [grapevine-agent], verbs: [get, delete] }
  - { apiGroups: [""], resources: [configmaps], resourceNames: [grapevine-namespaces], verbs: [patch] }
  - { apiGroups: [batch], resources: [jobs], resourceNames: [grapevine-uninstall], verbs: [get] }
---
{{ include "grapevine.binding" (list . "grapevine-uninstall" "Role") }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: grapevine-uninstall }
rules:
  - { apiGroups: [""], resources: [pods, namespaces], verbs: [list] }
  - { apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list] }
---
{{ include "grapevine.binding" (list . "grapevine-uninstall" "ClusterRole") }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: grapevine-uninstall
  namespace: {{ .Release.Namespace }}
  annotations: {{ $hook }}
spec:
  template:
    spec:
      serviceAccountName: grapevine-uninstall
      restartPolicy: OnFailure
      nodeSelector: {{ toJson .Values.bridge.nodeSelector }}
      # Not all taints: on a node that is down, it would never run.
      tolerations: {{ append .Values.bridge.tolerations (dict "key" "grapevine.dev/agent-not-ready" "operator" "Exists") | toJson }}
      {{- include "grapevine.pullSecrets" . | nindent 6 }}
      containers:
        - name: uninstall
          {{- include "grapevine.image" . | nindent 10 }}
          args: [kubernetes, uninstall, {{ .Release.Namespace }}]
          # Not a flag, which the image of an earlier release would refuse.
          env: [{ name: GRAPEVINE_HOOK_JOB, value: grapevine-uninstall }]
          {{- include "grapevine.unprivileged" . | nindent 10 }}
{{- end }}
