{{- $this := dict "root" . "component" "provisioner" "image" "slipway-provisioner" -}}
{{- $host := include "slipway.listenHost" . -}}
apiVersion: v1
kind: Service
metadata:
  {{- include "slipway.metadata" $this | nindent 2 }}
spec:
  clusterIP: None
  # The dashboard and Prometheus must still show why a provisioner is not ready.
  publishNotReadyAddresses: true
  ports:
    - {name: provisioner, port: 7420, targetPort: provisioner}
    - {name: monitor, port: 7421, targetPort: monitor}
  selector:
    {{- include "slipway.selector" $this | nindent 4 }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "slipway.metadata" $this | nindent 2 }}
spec:
  replicas: {{ ternary 1 .Values.provisioner.replicas .Values.restore }}
  serviceName: {{ .Release.Name }}-provisioner
  # An unready member must not keep the others from starting.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "slipway.selector" $this | nindent 6 }}
  template:
    metadata:
      {{- include "slipway.podMetadata" $this | nindent 6 }}
    spec:
      {{- include "slipway.pod" $this | nindent 6 }}
      {{- if not .Values.restore }}
      # A provisioner with the site's keys and an empty store would give every name away.
      initContainers:
        - name: check-store
          {{- include "slipway.container" $this | nindent 10 }}
          command:
            - sh
            - -c
            - |
              if [ -e /etc/slipway/provisioner/store-not-loaded ]; then
                cat /etc/slipway/provisioner/store-not-loaded
                exit 1
              fi
              {{- if not .Values.postgres.secret }}
              if [ "${POD_NAME##*-}" != 0 ]; then
                echo "Several provisioners need postgres.secret. Scale the StatefulSet back to 1."
                exit 1
              fi
              {{- end }}
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
          volumeMounts:
            - {name: site, mountPath: /etc/slipway/provisioner, readOnly: true}
      {{- end }}
      containers:
        - name: provisioner
          {{- include "slipway.container" $this | nindent 10 }}
          {{- if .Values.restore }}
          command: [sleep, infinity]
          {{- else }}
          ports:
            - {name: provisioner, containerPort: 7420}
            - {name: monitor, containerPort: 7421}
          {{- include "slipway.probes" . | nindent 10 }}
          {{- end }}
          env:
            - {name: SLIPWAY_CONFIG, value: /etc/slipway/provisioner/provisioner.yaml}
            - {name: SLIPWAY_LISTEN, value: "{{ $host }}:7420"}
            - {name: SLIPWAY_MONITOR_HOST, value: "{{ $host }}"}
            - {name: SLIPWAY_DISCOVERY, value: "{{ .Release.Name }}-discovery.{{ .Release.Namespace }}.svc:7412"}
            {{- if .Values.postgres.secret }}
            - {name: SLIPWAY_CLUSTER_URL_FILE, value: /etc/slipway/postgres/{{ .Values.postgres.key }}}
            - name: SLIPWAY_CLUSTER_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: SLIPWAY_CLUSTER_ADVERTISE
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            {{- end }}
            {{- with .Values.provisioner.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          volumeMounts:
            {{- include "slipway.volumeMounts" $this | nindent 12 }}
            - {name: data, mountPath: /var/lib/slipway}
            - {name: secrets, mountPath: /etc/slipway/secrets, readOnly: true}
            {{- range .Values.provisioner.secretDirectories }}
            - {name: {{ include "slipway.directorySecret" . }}, mountPath: /etc/slipway/secrets/{{ . }}, readOnly: true}
            {{- end }}
            {{- if .Values.postgres.secret }}
            - {name: postgres, mountPath: /etc/slipway/postgres, readOnly: true}
            {{- end }}
      volumes:
        {{- include "slipway.volumes" $this | nindent 8 }}
        {{- /* Mode 288 is 0440. */}}
        - name: secrets
          secret: {secretName: {{ .Release.Name }}-secrets, defaultMode: 288}
        {{- range .Values.provisioner.secretDirectories }}
        {{- $name := include "slipway.directorySecret" . }}
        - name: {{ $name }}
          secret: {secretName: {{ $.Release.Name }}-{{ $name }}, defaultMode: 288, optional: true}
        {{- end }}
        {{- with .Values.postgres.secret }}
        - name: postgres
          secret: {secretName: {{ quote . }}, defaultMode: 288}
        - name: data
          emptyDir: {}
        {{- end }}
  {{- if not .Values.postgres.secret }}
  # The claim outlives the release. This field is immutable, so an upgrade cannot switch between a volume and PostgreSQL.
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.volume.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.volume.size }}}
  {{- end }}
