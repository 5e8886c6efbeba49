{{- if not .Values.existingSecret }}
{{- $old := (lookup "v1" "Secret" .Release.Namespace (include "paxoskv.name" .)).data | default dict }}
{{- $key := printf "send cluster:%s\n" (randBytes 32 | sha256sum) -}}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "paxoskv.name" . }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "paxoskv.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep # as the volumes are
data:
  password: {{ get $old "password" | default (randAlphaNum 32 | b64enc) | quote }}
  cluster.key: {{ get $old "cluster.key" | default (b64enc $key) | quote }}
{{- end }}
