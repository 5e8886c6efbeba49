{{- /* The pod template must not depend on the number of replicas: a change restarts all pods. */}}
{{- $name := include "paxoskv.name" . }}
{{- $ownTmp := false }}
{{- range .Values.extraVolumeMounts }}
  {{- $ownTmp = or $ownTmp (eq (clean .mountPath) "/tmp") }}
{{- end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "paxoskv.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}-peers
  replicas: {{ .Values.replicas }}
  podManagementPolicy: Parallel # no pod is ready alone
  selector:
    matchLabels: {{- include "paxoskv.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "paxoskv.selector" . | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      {{- include "paxoskv.pod" . | nindent 6 }}
      {{- if .Values.afxdp.macs }}
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      {{- end }}
      terminationGracePeriodSeconds: {{ add .Values.stopDelaySeconds 30 }}
      {{- if eq .Values.antiAffinity "spread" }}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor # a node that takes no pod, such as a drained one, does not count
          labelSelector:
            matchLabels: {{- include "paxoskv.selector" . | nindent 14 }}
      {{- end }}
      affinity:
        podAntiAffinity:
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "paxoskv.selector" . | nindent 18 }}
          {{- end }}
          preferredDuringSchedulingIgnoredDuringExecution:
            {{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
            - weight: 100
              podAffinityTerm:
                topologyKey: {{ . }}
                labelSelector:
                  matchLabels: {{- include "paxoskv.selector" $ | nindent 20 }}
            {{- end }}
      containers:
        - name: paxoskv
          {{- include "paxoskv.container" . | nindent 10 }}
          args:
            - serve
            - --peers=$(peers)
            - --state-dir=/var/lib/paxoskv
            - --key=/etc/paxoskv/cluster.key
            - --password-file=/etc/paxoskv/password
            - --listen=:6379
            - --read-only-listen=:6380
            - --sentinel-listen=:26379
            - --announce=$(POD_NAME).{{ include "paxoskv.domain" . }}:6379
            - --http=:9464
            - --control=/run/wirepaxos/control
            - --max-memory={{ include "paxoskv.maxMemory" . }}
            {{- range .Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          envFrom: # the last wins: see founded.yaml
            - configMapRef: {name: {{ $name }}-peers}
            - configMapRef: {name: {{ $name }}-bootstrap, optional: true}
            - configMapRef: {name: {{ $name }}-founded, optional: true}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - {name: PAXOSKV_JOIN, value: "true"} # an older image would refuse the flag
          ports:
            - {name: redis, containerPort: 6379}
            - {name: read-only, containerPort: 6380}
            - {name: sentinel, containerPort: 26379}
            - {name: http, containerPort: 9464}
            {{- if not .Values.afxdp.macs }}
            - {name: paxos, containerPort: 7471, protocol: UDP}
            {{- end }}
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 1
            timeoutSeconds: 2
          livenessProbe: # passes during a long start, so there is no startup probe
            httpGet: {path: /healthz, port: http}
            timeoutSeconds: 10
          lifecycle:
            preStop: # unlike minReadySeconds this also spaces drains, and rollouts before 1.34
              sleep: {seconds: {{ .Values.stopDelaySeconds }}}
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/paxoskv}
            - {name: secret, mountPath: /etc/paxoskv, readOnly: true}
            - {name: run, mountPath: /run/wirepaxos}
            {{- if not $ownTmp }}
            - {name: paxoskv-tmp, mountPath: /tmp}
            {{- end }}
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        - name: secret
          secret:
            secretName: {{ include "paxoskv.secret" . | quote }}
            defaultMode: 288 # 0440
        - name: run
          emptyDir: {medium: Memory}
        - name: paxoskv-tmp
          emptyDir: {}
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
