name: Bug report
description: Report behaviour that differs from the manual, or a mistake in the manual
labels: [bug]
body:
  - type: markdown
    attributes:
      value: |
        Do not report a vulnerability here. Follow `SECURITY.md` instead.

        Never attach a token, key, access file, backup or user data. Remove secrets from any settings and logs that you paste.
  - type: textarea
    id: problem
    attributes:
      label: Problem
      description: Describe the result that you expected, and the result that you got.
    validations:
      required: true
  - type: textarea
    id: steps
    attributes:
      label: Steps to reproduce
      description: Give the commands, and the settings or profiles that matter.
    validations:
      required: true
  - type: textarea
    id: versions
    attributes:
      label: Versions
      description: Paste the output of `slipway version`. If a node is involved, add its agent's version and its operating system.
      render: text
    validations:
      required: true
  - type: dropdown
    id: deployment
    attributes:
      label: Deployment
      multiple: true
      options: [systemd, Compose, Kubernetes, A cluster on PostgreSQL, Other]
  - type: textarea
    id: diagnosis
    attributes:
      label: Diagnosis and logs
      description: Paste the output of `slipway status` and `slipway why NODE`, and the relevant log lines.
      render: text
