{{- $this := dict "root" . "component" "discovery" "image" "slipway-discovery" -}}
{{- $host := include "slipway.listenHost" . -}}
apiVersion: v1
kind: Service
metadata:
  {{- include "slipway.metadata" $this | nindent 2 }}
spec:
  # The provisioner watches every pod, so this name must resolve to the pods themselves.
  clusterIP: None
  ports:
    - {name: monitor, port: 7411, targetPort: monitor}
    - {name: discovery, port: 7412, targetPort: discovery}
  selector:
    {{- include "slipway.selector" $this | nindent 4 }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "slipway.metadata" $this | nindent 2 }}
spec:
  replicas: {{ ternary 0 .Values.discovery.replicas .Values.restore }}
  selector:
    matchLabels:
      {{- include "slipway.selector" $this | nindent 6 }}
  template:
    metadata:
      {{- include "slipway.podMetadata" $this | nindent 6 }}
    spec:
      {{- include "slipway.pod" $this | nindent 6 }}
      containers:
        - name: discovery
          {{- include "slipway.container" $this | nindent 10 }}
          ports:
            - {name: reports, containerPort: 7410}
            - {name: monitor, containerPort: 7411}
            - {name: discovery, containerPort: 7412}
          {{- include "slipway.probes" . | nindent 10 }}
          env:
            - {name: SLIPWAY_CONFIG, value: /etc/slipway/discovery/discovery.yaml}
            - {name: SLIPWAY_LISTEN_NODES, value: "{{ $host }}:7410"}
            - {name: SLIPWAY_LISTEN, value: "{{ $host }}:7412"}
            - {name: SLIPWAY_MONITOR_HOST, value: "{{ $host }}"}
            {{- with .Values.discovery.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          volumeMounts:
            {{- include "slipway.volumeMounts" $this | nindent 12 }}
      volumes:
        {{- include "slipway.volumes" $this | nindent 8 }}
