#!/usr/bin/env node
// Configures a node by its facts: nodes of a role share a collective, and retired machines are shut down.

import { json } from 'node:stream/consumers';

interface Request {
  readonly identity: string;
  /** A JSON string, which needs a second decode. */
  readonly inventory: string;
}

interface Facts {
  readonly retired?: boolean;
  readonly role?: string;
}

/** The reply keys that this helper uses. */
interface Reply {
  readonly defer?: boolean;
  readonly shutdown?: boolean;
  readonly msg?: string;
  readonly retry_after?: string;
  readonly configuration?: Readonly<Record<string, string>>;
}

function decide(request: Request): Reply {
  const { facts }: { facts: Facts } = JSON.parse(request.inventory);

  if (facts.retired) return { shutdown: true, msg: 'this machine is retired' };
  if (facts.role === 'unassigned') {
    return { defer: true, msg: 'waiting for a role', retry_after: '10m' };
  }

  return {
    configuration: {
      // Without this setting, the node can restart into provisioning mode.
      'plugin.choria.server.provision': 'false',
      identity: request.identity,
      collectives: ['mcollective', ...(facts.role ? [facts.role] : [])].join(','),
      // All values must be strings, including numbers.
      registerinterval: String(300),
    },
  };
}

const request = (await json(process.stdin)) as Request;
process.stdout.write(JSON.stringify(decide(request)));
