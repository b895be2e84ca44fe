// The fields of Kubernetes objects that the chart's tests read.

type Strings = Readonly<Record<string, string>>;

interface Named {
  readonly metadata: { readonly name: string; readonly namespace: string };
}

export interface Secret extends Named {
  readonly data?: Strings;
}

export interface Service extends Named {
  readonly spec: {
    readonly type: string;
    readonly selector: Strings;
    readonly ports: readonly { readonly port: number; readonly targetPort: string }[];
  };
}

export const probeKinds = ['startupProbe', 'livenessProbe', 'readinessProbe'] as const;

interface Probe {
  readonly httpGet: { readonly path: string; readonly port: string };
}

export interface Container extends Partial<Record<(typeof probeKinds)[number], Probe>> {
  readonly image: string;
  readonly command?: readonly string[];
  readonly args?: readonly string[];
  readonly env: readonly { name: string; value?: string; valueFrom?: { fieldRef: { fieldPath: string } } }[];
  readonly ports?: readonly { name: string; containerPort: number }[];
  readonly volumeMounts: readonly { name: string; mountPath: string }[];
  readonly securityContext: {
    readonly readOnlyRootFilesystem: boolean;
    readonly allowPrivilegeEscalation: boolean;
    readonly capabilities: { readonly drop: readonly string[] };
  };
}

export interface SecretSource {
  readonly secretName: string;
  readonly defaultMode: number;
}

export interface PodTemplate {
  readonly metadata: { readonly labels: Strings };
  readonly spec: {
    readonly initContainers?: readonly Container[];
    readonly containers: readonly [Container];
    readonly volumes: readonly { name: string; secret?: SecretSource; hostPath?: { path: string } }[];
    readonly securityContext: Readonly<Record<'runAsUser' | 'runAsGroup' | 'fsGroup', number>>;
    readonly shareProcessNamespace?: boolean;
  };
}

/** A Deployment or a StatefulSet. */
export interface Workload extends Named {
  readonly spec: { readonly replicas: number; readonly template: PodTemplate };
}
