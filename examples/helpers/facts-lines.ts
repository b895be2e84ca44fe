#!/usr/bin/env node
// A version of facts.ts for `helper_mode: persistent`. Put slow set-up, such as a database connection, before the
// loop. An uncaught exception fails the current node's run, and the provisioner starts a new process.

import { createInterface } from 'node:readline';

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

// The loop ends when the provisioner closes standard input.
for await (const line of createInterface({ input: process.stdin })) {
  const request: Request = JSON.parse(line);
  // Each reply must name its node, so that a stray one cannot reach another node.
  const reply = { identity: request.identity, ...decide(request) };
  process.stdout.write(`${JSON.stringify(reply)}\n`);
}
