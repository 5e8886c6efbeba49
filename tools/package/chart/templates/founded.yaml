{{- /*
Only the hooks of an installation permit the bootstrap. A container reads both ConfigMaps at each
start, and "founded" wins, so no pod is restarted to end the permission. A tool that skips hooks
creates neither, and one that ignores their annotations creates both: the pods then wait for
`admin bootstrap`. An upgrade makes up for an installation that timed out.

No object may be rendered twice, not even for two hooks: Flux passes all of them through kustomize.
*/ -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "paxoskv.name" . }}-bootstrap
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "paxoskv.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install
data:
  PAXOSKV_BOOTSTRAP: "true"
---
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
  PAXOSKV_BOOTSTRAP: "false"
  founded: "true" # for pods of 0.10.0, during an upgrade and after a rollback
