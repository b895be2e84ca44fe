{{- if .Values.dashboard.enabled }}
{{- $this := dict "root" . "component" "dashboard" "image" "slipway-cli" -}}
{{- $host := include "slipway.listenHost" . -}}
apiVersion: v1
kind: Service
metadata:
  {{- include "slipway.metadata" $this | nindent 2 }}
spec:
  ports:
    - {name: http, port: 7450, targetPort: http}
  selector:
    {{- include "slipway.selector" $this | nindent 4 }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "slipway.metadata" $this | nindent 2 }}
spec:
  replicas: 1
  selector:
    matchLabels:
      {{- include "slipway.selector" $this | nindent 6 }}
  template:
    metadata:
      {{- include "slipway.podMetadata" $this | nindent 6 }}
    spec:
      {{- include "slipway.pod" $this | nindent 6 }}
      containers:
        - name: dashboard
          {{- include "slipway.container" $this | nindent 10 }}
          args:
            - ui
            - --listen={{ $host }}:7450
            - {{ printf "--public-url=%s" .Values.dashboard.publicUrl | quote }}
            - --token-file=/etc/slipway/dashboard/dashboard.token
          ports:
            - {name: http, containerPort: 7450}
          startupProbe:
            httpGet: {path: /, port: http}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 60
          livenessProbe:
            httpGet: {path: /, port: http}
            timeoutSeconds: 10
          readinessProbe:
            httpGet: {path: /, port: http}
            timeoutSeconds: 5
          env:
            - {name: SLIPWAY_PROVISIONER, value: "{{ .Release.Name }}-provisioner.{{ .Release.Namespace }}.svc:7420"}
            - {name: SLIPWAY_TLS_CA, value: /etc/slipway/dashboard/ca.pem}
            - {name: SLIPWAY_TLS_CERT, value: /etc/slipway/dashboard/viewer.pem}
            - {name: SLIPWAY_TLS_KEY, value: /etc/slipway/dashboard/viewer-key.pem}
            {{- with .Values.dashboard.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          volumeMounts:
            {{- include "slipway.volumeMounts" $this | nindent 12 }}
      volumes:
        {{- include "slipway.volumes" $this | nindent 8 }}
{{- end }}
