{{- /* The site's one address. A named targetPort leads only to the pods that declare it. */}}
{{- $this := dict "root" . "component" "" -}}
apiVersion: v1
kind: Service
metadata:
  {{- include "slipway.metadata" $this | nindent 2 }}
  {{- with .Values.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  {{- with .Values.service.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  {{- with pick .Values.service "sessionAffinity" "loadBalancerClass" }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
  selector:
    {{- include "slipway.selector" $this | nindent 4 }}
  ports:
    - {name: reports, port: 7410, targetPort: reports}
    - {name: discovery, port: 7412, targetPort: discovery}
    - {name: provisioner, port: 7420, targetPort: provisioner}
