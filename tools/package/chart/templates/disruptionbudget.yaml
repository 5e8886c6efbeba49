apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "paxoskv.name" . }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "paxoskv.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "paxoskv.selector" . | nindent 6 }}
