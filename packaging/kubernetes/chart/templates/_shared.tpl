{{- define "grapevine.image" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{- end }}

{{- define "grapevine.pullSecrets" -}}
imagePullSecrets: [{{ range .Values.image.pullSecrets }}{ name: {{ quote . }} }, {{ end }}]
{{- end }}

{{- define "grapevine.labels" -}}
{ app.kubernetes.io/name: grapevine, app.kubernetes.io/component: {{ . }} }
{{- end }}

{{- define "grapevine.unprivileged" -}}
securityContext:
  runAsUser: 10001
  runAsGroup: 10001
  runAsNonRoot: true
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
  seccompProfile: { type: RuntimeDefault }
{{- end }}

{{- define "grapevine.adminHost" -}}
{{ ternary "[::]" "127.0.0.1" .Values.exposeAdmin }}
{{- end }}

{{/* The agent touches this file every second. An image of an earlier release has none, and passes. */}}
{{- define "grapevine.hasHeartbeat" -}}
{ ! beat=`stat -c %Y /run/grapevine/alive` || test `date +%s` -le `expr $beat + 15`; }
{{- end }}

{{- define "grapevine.env" -}}
- { name: NODE_NAME, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }
- { name: NODE_IP, valueFrom: { fieldRef: { fieldPath: status.hostIP } } }
- { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
- { name: POD_NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
- { name: GRAPEVINE_CLUSTER, value: {{ quote .Values.mesh }} }
- { name: GRAPEVINE_KUBERNETES_CLUSTER, value: {{ quote .Values.clusterName }} }
- { name: GRAPEVINE_REGION, value: {{ quote .Values.region }} }
- { name: GRAPEVINE_LOG_LEVEL, value: {{ quote .Values.logLevel }} }
- { name: GRAPEVINE_HTTP_PROXY, value: "off" }
- { name: GRAPEVINE_DNS, value: "off" }
- { name: GRAPEVINE_VIP, value: "off" }
{{- range $name, $value := .Values.env }}
{{- if regexMatch "^GRAPEVINE_(ADMIN|BIND|LINK_BIND|CAPTURE_USER|DATA_THREADS|JOIN|LABEL|KUBERNETES_(TRUST_DOMAIN|AUTHORITY|SECRETS|GATEWAY_ADDRESSES))$" $name }}
{{- fail (printf "env.%s would be overridden, because the chart sets it; see the other values in values.yaml" $name) }}
{{- end }}
- { name: {{ quote $name }}, value: {{ quote $value }} }
{{- end }}
{{- end }}

{{/* Takes the context, the name of an account, and "Role" or "ClusterRole". */}}
{{- define "grapevine.binding" -}}
{{- $namespace := (index . 0).Release.Namespace }}
{{- $name := index . 1 }}
{{- $kind := index . 2 -}}
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}Binding
metadata: { name: {{ $name }}{{ if eq $kind "Role" }}, namespace: {{ $namespace }}{{ end }} }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: {{ $kind }}, name: {{ $name }} }
subjects: [{ kind: ServiceAccount, name: {{ $name }}, namespace: {{ $namespace }} }]
{{- end }}

{{/* Bridges use ports of their nodes, so a second one would wait forever in a cluster of one. */}}
{{- define "grapevine.bridges" -}}
{{- $usable := 0 }}
{{- range $node := (lookup "v1" "Node" "" "").items }}
  {{- $fits := not $node.spec.unschedulable }}
  {{- range $key, $value := $.Values.bridge.nodeSelector }}
    {{- if ne (get ($node.metadata.labels | default dict) $key) $value }}{{ $fits = false }}{{ end }}
  {{- end }}
  {{- range $node.spec.taints }}
    {{- $passes := or (eq .effect "PreferNoSchedule") (regexMatch "^(node[.]kubernetes[.]io|grapevine[.]dev)/" .key) }}
    {{- if not (or $passes $.Values.bridge.tolerations) }}{{ $fits = false }}{{ end }}
  {{- end }}
  {{- if $fits }}{{ $usable = add1 $usable }}{{ end }}
{{- end }}
{{- min .Values.bridge.replicas ($usable | default .Values.bridge.replicas) }}
{{- end }}

{{/* New agents with another of these could never join the running ones. While no bridge is ready, a mistake may be corrected. */}}
{{- define "grapevine.refuseChanges" -}}
{{- $fixed := dict "GRAPEVINE_CLUSTER" "mesh" "GRAPEVINE_KUBERNETES_TRUST_DOMAIN" "trustDomain" }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace "grapevine-bridge" }}
  {{- range ternary (first .spec.template.spec.containers).env list (not (empty .status.readyReplicas)) }}
    {{- $key := get $fixed .name }}
    {{- if and $key (ne (toString .value) (get $.Values $key)) }}
      {{- fail (printf "%s is %s and cannot change; uninstall, and delete the namespace %s first" $key .value $.Release.Namespace) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}
