{{- /* The rules that values.schema.json cannot state with a clear message. */}}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,39}$" .Release.Name) }}
{{- fail "the release's name must start with a letter, and have at most 40 lower-case letters, digits and hyphens" }}
{{- end }}
{{- if and (gt (int .Values.provisioner.replicas) 1) (not .Values.postgres.secret) }}
{{- fail "provisioner.replicas above 1 needs postgres.secret, because provisioners cannot share a volume" }}
{{- end }}
