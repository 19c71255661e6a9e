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
---
{{ include "grapevine.binding" (list . "grapevine-uninstall" "Role") }}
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
      tolerations: [{ operator: Exists }]
      {{- include "grapevine.pullSecrets" . | nindent 6 }}
      containers:
        - name: uninstall
          {{- include "grapevine.image" . | nindent 10 }}
          args: [kubernetes, uninstall, {{ .Release.Namespace }}]
          {{- include "grapevine.unprivileged" . | nindent 10 }}
