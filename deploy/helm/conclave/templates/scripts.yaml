{{- if not (include "conclave.hasHubs" .) }}
apiVersion: v1
kind: ConfigMap
metadata: {{- include "conclave.metadata" (list $ "scripts") | nindent 2 }}
data: {{- (.Files.Glob "scripts/*.mjs").AsConfig | nindent 2 }}
{{- end }}
