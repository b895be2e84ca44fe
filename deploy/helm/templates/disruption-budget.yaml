{{- /* A budget for a single provisioner would either block a drain or have no effect. */}}
{{- if gt (int .Values.provisioner.replicas) 1 }}
{{- $this := dict "root" . "component" "provisioner" -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "slipway.metadata" $this | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "slipway.selector" $this | nindent 6 }}
{{- end }}
