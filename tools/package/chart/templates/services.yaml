# For clients. Any ready replica takes any command.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "paxoskv.name" . }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "paxoskv.labels" . | nindent 4 }}
spec:
  selector: {{- include "paxoskv.selector" . | nindent 4 }}
  ports:
    - {name: redis, port: 6379}
    - {name: sentinel, port: 26379}
---
# The names of the pods. They need each other to become ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "paxoskv.name" . }}-peers
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "paxoskv.selector" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "paxoskv.selector" . | nindent 4 }}
  ports:
    - {name: redis, port: 6379}
    - {name: http, port: 9464}
