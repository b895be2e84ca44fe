// Builds the definitions of a node's services from the agent's own settings and from those of its site.

import type { Service } from '../../../shared/agent/services/change.ts';
import type { ManagedSettings } from '../../../shared/agent/state/managed-settings.ts';
import { nodeHooksName } from '../../../shared/model/installation.ts';
import { resolvableDirectories } from './write-policy.ts';

export type ServiceSettings = Service['commands'] & { readonly paths: readonly string[] };

/** The part of the agent's own settings that defines hooks. */
export interface OwnServices {
  readonly hooks: Service['commands'];
  readonly services: Readonly<Record<string, ServiceSettings>>;
}

/** Returns the node's own hooks as a service without paths. */
export function nodeService({ hooks }: OwnServices): Service {
  return { name: nodeHooksName, paths: [], commands: hooks };
}

/** A service from the site replaces the node's own service of that name. The site's services come last. */
export function servicesOf(own: OwnServices, managed: ManagedSettings | undefined): Service[] {
  const sent = managed?.services ?? {};
  const kept = Object.entries(own.services).filter(([name]) => !Object.hasOwn(sent, name));
  return [...kept, ...Object.entries(sent)].map(([name, { paths, ...commands }]) => ({
    name,
    paths: resolvableDirectories(paths),
    commands,
  }));
}
