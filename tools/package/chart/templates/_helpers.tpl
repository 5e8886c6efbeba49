{{/* A StatefulSet's name may have 52 characters. */}}
{{- define "paxoskv.name" -}}
{{- $name := ternary .Release.Name (print .Release.Name "-paxoskv") (contains "paxoskv" .Release.Name) }}
{{- .Values.fullnameOverride | default $name | trunc 52 | trimSuffix "-" }}
{{- end }}

{{/* The domain in which each pod has its name. */}}
{{- define "paxoskv.domain" -}}
{{ include "paxoskv.name" . }}-peers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "paxoskv.secret" -}}
{{ .Values.existingSecret | default (include "paxoskv.name" .) }}
{{- end }}

{{- define "paxoskv.labels" -}}
app.kubernetes.io/name: paxoskv
app.kubernetes.io/instance: {{ quote .Release.Name }}
{{- end }}

{{/* The labels of replicas, which the hook's pod does not have. */}}
{{- define "paxoskv.selector" -}}
{{ include "paxoskv.labels" . }}
app.kubernetes.io/component: replica
{{- end }}

{{/* The fields that all pods have. */}}
{{- define "paxoskv.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext: {{ toJson .Values.podSecurityContext }}
{{ pick .Values "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" | toYaml }}
{{- end }}

{{- define "paxoskv.container" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext: {{ toJson .Values.securityContext }}
terminationMessagePolicy: FallbackToLogsOnError
{{- end }}

{{/* The value of --max-memory in bytes, or 0 without a memory limit. */}}
{{- define "paxoskv.maxMemory" -}}
{{- $limit := ((.Values.resources).limits).memory | default 0 | toString }}
{{- $number := regexFind "^[0-9]*\\.?[0-9]+([eE]\\+?[0-9]+)?" $limit }}
{{- $units := dict "" 1 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 0x1p10 "Mi" 0x1p20 "Gi" 0x1p30 "Ti" 0x1p40 }}
{{- $unit := get $units (trimPrefix $number $limit) }}
{{- if not (and $number $unit) }}
  {{- fail (printf "resources.limits.memory: %q is no size: write one such as 512Mi or 4Gi" $limit) }}
{{- end }}
{{- mulf $number $unit .Values.maxMemoryPercent 0.01 | int64 }}
{{- end }}
