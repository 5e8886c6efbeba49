{{- /*
Once the store runs, a hook writes the ConfigMap that sets --no-found. A container reads it at each
start, so no pod is restarted for it. An upgrade makes up for an installation that timed out.
*/ -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "paxoskv.name" . }}-wait
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "paxoskv.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  activeDeadlineSeconds: 3600 # Helm leaves a hook behind that it has given up on
  ttlSecondsAfterFinished: 3600
  template:
    metadata:
      labels: {{- include "paxoskv.labels" . | nindent 8 }}
    spec:
      {{- include "paxoskv.pod" . | nindent 6 }}
      restartPolicy: OnFailure
      containers:
        - name: wait
          {{- include "paxoskv.container" . | nindent 10 }}
          args: [wait, "{{ include "paxoskv.domain" . }}:9464"]
          resources:
            requests: {cpu: 10m}
            limits: {memory: 64Mi}
---
# A tool that runs hooks deletes this at once. One that does not, such as `kubectl apply`, creates
# the next ConfigMap before the store exists. This one then stays, and lets the pods found it.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "paxoskv.name" . }}-no-hooks
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "paxoskv.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade
    helm.sh/hook-weight: "1" # after the Job
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
data:
  founded: "false"
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "paxoskv.name" . }}-founded
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "paxoskv.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade
    helm.sh/hook-weight: "1" # after the Job
data:
  founded: "true"
{{- if not .Values.existingSecret }}
---
# Helm does not uninstall hooks. This one replaces the ConfigMap and is then deleted, so that the
# next installation may bootstrap a store. Only Helm itself takes an object twice, and other tools need
# existingSecret.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "paxoskv.name" . }}-founded
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "paxoskv.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: post-delete
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end }}
