# The site's settings and keys are not values: "slipway kubernetes secrets" prints them.
# See docs/guides/deploy-on-kubernetes.md in the Slipway package.

image:
  # The registry and path to which you have pushed slipway-discovery, slipway-provisioner and slipway-cli.
  registry: ""
  # Default: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  # The names of Secrets.
  pullSecrets: []

# The site's address: port 7410 for nodes, and 7412 and 7420 for operators. It also takes loadBalancerClass.
service:
  type: ClusterIP
  # ClientIP suits several discovery pods, but some load balancers refuse it.
  sessionAffinity: None
  annotations: {}
  loadBalancerSourceRanges: []

# Use "::" if pods have IPv6 addresses.
listenHost: 0.0.0.0

# Set these to null only if the cluster assigns the IDs, because pods read their keys through fsGroup.
podSecurityContext:
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000

# The provisioner's volume. It needs a block device with ext4 or XFS, never NFS. Unused with PostgreSQL.
volume:
  size: 10Gi
  # Default: the cluster's default class.
  storageClass: ""

postgres:
  # The name of your Secret with the database's URL. All its keys are mounted in /etc/slipway/postgres.
  # Members verify the server, so add a private CA as ca.pem, and sslrootcert=/etc/slipway/postgres/ca.pem to the URL.
  secret: ""
  key: url

# Stops the services, and leaves one idle pod for "slipway kubernetes load-store".
restore: false

# Each of the three components also takes image (a whole reference), podLabels, podAnnotations, nodeSelector, tolerations,
# affinity, priorityClassName, serviceAccountName, terminationGracePeriodSeconds, extraEnv, extraVolumes and extraVolumeMounts.
discovery:
  # More than one needs a load balancer that sends each node to the same pod every time.
  replicas: 1
  resources:
    requests: { cpu: 100m, memory: 512Mi }

provisioner:
  # More than one needs postgres.secret.
  replicas: 1
  # The directories in the site's secrets_dir, which have one file for each node.
  secretDirectories: []
  resources:
    requests: { cpu: 100m, memory: 512Mi }

dashboard:
  enabled: false
  # The URL that browsers open: HTTPS behind your ingress, or loopback for "kubectl port-forward".
  publicUrl: http://127.0.0.1:7450/
  resources:
    requests: { cpu: 50m, memory: 128Mi }
