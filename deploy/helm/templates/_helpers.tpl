{{/* The parts that the components share. Each takes a dict with "root" and "component". */}}

{{- define "slipway.selector" -}}
app.kubernetes.io/name: slipway
app.kubernetes.io/instance: {{ .root.Release.Name | quote }}
{{- with .component }}
app.kubernetes.io/component: {{ . }}
{{- end }}
{{- end }}

{{- define "slipway.metadata" -}}
name: {{ list .root.Release.Name .component | compact | join "-" | quote }}
namespace: {{ .root.Release.Namespace | quote }}
labels:
  {{- include "slipway.selector" . | nindent 2 }}
  app.kubernetes.io/version: {{ .root.Chart.AppVersion | quote }}
  app.kubernetes.io/managed-by: {{ .root.Release.Service }}
{{- end }}

{{- define "slipway.podMetadata" -}}
labels:
  {{- $own := (get .root.Values .component).podLabels | default dict }}
  {{- merge (include "slipway.selector" . | fromYaml) $own | toYaml | nindent 2 }}
{{- with (get .root.Values .component).podAnnotations }}
annotations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- define "slipway.pod" -}}
automountServiceAccountToken: false
{{- /* The services would take variables such as SLIPWAY_DISCOVERY_PORT for settings. */}}
enableServiceLinks: false
{{- /* The pause container becomes process 1, and reaps the orphans of a helper. */}}
shareProcessNamespace: true
securityContext:
  runAsNonRoot: true
  seccompProfile: {type: RuntimeDefault}
  fsGroupChangePolicy: OnRootMismatch
  {{- range $name, $id := .root.Values.podSecurityContext }}
  {{- if $id }}
  {{ $name }}: {{ int $id }}
  {{- end }}
  {{- end }}
{{- with .root.Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- with pick (get .root.Values .component) "nodeSelector" "tolerations" "affinity" "priorityClassName" "serviceAccountName" "terminationGracePeriodSeconds" }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/* Also takes "image", the name of the component's image. */}}
{{- define "slipway.container" -}}
{{- $values := get .root.Values .component -}}
{{- $image := .root.Values.image -}}
{{- $repository := list $image.registry .image | compact | join "/" -}}
{{- $tag := $image.tag | default .root.Chart.AppVersion -}}
image: {{ $values.image | default (printf "%s:%s" $repository $tag) | quote }}
imagePullPolicy: {{ $image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- with $values.resources }}
resources:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* A mount with subPath would not receive a changed Secret. */}}
{{- define "slipway.volumeMounts" -}}
- {name: site, mountPath: /etc/slipway/{{ .component }}, readOnly: true}
- {name: tmp, mountPath: /tmp}
{{- with (get .root.Values .component).extraVolumeMounts }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/* Root owns a Secret's files. Mode 360 (0550) lets fsGroup read them, and run the helper. */}}
{{- define "slipway.volumes" -}}
- name: site
  secret: {secretName: {{ .root.Release.Name }}-{{ .component }}, defaultMode: 360}
- name: tmp
  emptyDir: {}
{{- with (get .root.Values .component).extraVolumes }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/* The monitor port opens only after the store has loaded, so a start may take 30 minutes. */}}
{{- define "slipway.probes" -}}
startupProbe:
  httpGet: {path: /livez, port: monitor}
  periodSeconds: 2
  timeoutSeconds: 2
  failureThreshold: 900
livenessProbe:
  httpGet: {path: /livez, port: monitor}
  timeoutSeconds: 10
  failureThreshold: 6
readinessProbe:
  httpGet: {path: /readyz, port: monitor}
  periodSeconds: 5
  timeoutSeconds: 5
{{- end }}

{{/* Takes the root. Returns listenHost in the form that precedes a port. */}}
{{- define "slipway.listenHost" -}}
{{ .Values.listenHost | replace "::" "[::]" }}
{{- end }}

{{/* Takes a directory of secrets_dir, whose name need not be valid in Kubernetes. "slipway kubernetes secrets" has the same rule. */}}
{{- define "slipway.directorySecret" -}}
secrets-{{ sha256sum . | trunc 10 }}
{{- end }}
