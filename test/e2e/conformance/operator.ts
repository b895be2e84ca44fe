// Edits a site's profile, and observes one node through the provisioner's API.

import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { type Client, connect } from '../../../client/index.ts';
import type { NodeRecord } from '../../../shared/gen/readable/slipway/provisioner/v1/fleet.ts';
import type { NodePlan } from '../../../shared/gen/readable/slipway/provisioner/v1/plan.ts';
import type { Site } from '../agent/site.ts';

export interface Operator {
  readonly client: Client;
  /** Replaces the node's profile, and resolves when the provisioner uses it. */
  edit(profile: object): Promise<void>;
  record(): Promise<NodeRecord | undefined>;
  plan(): Promise<NodePlan | undefined>;
  /** Returns the types of the node's events so far. */
  eventTypes(): Promise<string[]>;
}

export function operatorOf(site: Site, identity: string): Operator {
  const client = connect({ env: site.operatorEnv, timeoutMs: 60_000 });
  onTestFinished(() => client.close());
  const plan = async () => (await collect(client.plan({ identities: [identity] })))[0];
  return {
    client,
    plan,
    edit: async (profile) => {
      const text = JSON.stringify({ profiles: [{ name: 'web', match: { identity }, ...profile }] });
      writeFileSync(join(site.root, 'profiles'), text);
      renameSync(join(site.root, 'profiles'), join(site.directory, 'profiles.yaml'));
      // A plan waits for the reload.
      await plan();
    },
    record: async () => (await collect(client.nodes({ identities: [identity] })))[0],
    eventTypes: async () => (await collect(client.listEvents())).map(({ type }) => type),
  };
}

async function collect<T>(items: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = [];
  for await (const item of items) all.push(item);
  return all;
}
