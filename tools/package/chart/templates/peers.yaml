{{- /*
A container reads this at its start. Running pods learn of new members from the cluster.
The names have no domain, since all must fit into one frame.
*/}}
{{- $name := include "paxoskv.name" . }}
{{- $replicas := int .Values.replicas }}
{{- $peers := list }}
{{- range until $replicas }}
  {{- $peers = append $peers (printf "%s-%d.%s-peers" $name . $name) }}
{{- end }}
{{- $peers = .Values.afxdp.macs | default $peers }}
{{- if lt (len $peers) $replicas }}
  {{- fail (printf "%d replicas, but only %d MACs: add to afxdp.macs" $replicas (len $peers)) }}
{{- end -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-peers
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "paxoskv.labels" . | nindent 4 }}
data:
  peers: {{ join "," $peers | quote }}
  founded: "true" # for pods of 0.10.0, during an upgrade
