// The examples in the commands' help and in the manual's reference of commands.

import type { Command } from 'commander';

export type Example = readonly [purpose: string, commandLine: string];

/** The examples of each command, by its words after `slipway`. */
export const examples: Readonly<Record<string, readonly Example[]>> = {
  init: [
    [
      'Create a site, and run it under systemd (as root)',
      'slipway init /etc/slipway --host site.example.net --systemd',
    ],
    ['Create a site that runs as two containers', 'slipway init /srv/site --host site.example.net --compose'],
    ['Create a site for a local trial', 'slipway init site --host 127.0.0.1'],
  ],
  apply: [
    ['Review the edited profiles, publish them, and update the nodes', 'slipway apply'],
    [
      'Update 5% of the nodes at a time, and undo the change if it fails',
      'slipway apply --batch 5% --undo-on-failure',
    ],
    ['Undo a change from "slipway profiles history"', 'slipway apply --undo CHANGE'],
  ],
  'user-data': [
    [
      'Add a running server',
      'slipway user-data --release release --name web-1.example.net --managed | ssh web-1.example.net sudo sh',
    ],
    [
      'Write cloud-init data for ten machines whose image has the agent',
      "slipway user-data --uses 10 --identity 'web-*' --managed --output web.yaml",
    ],
    ['Make the new machine wait for your approval', 'slipway user-data --require-approval --output db.yaml'],
  ],
  status: [
    ['Check the site', 'slipway status'],
    ['Check another site, with every finding', 'slipway status --context staging --verbose'],
  ],
  fleet: [
    ['List the nodes that are failing or silent', 'slipway fleet --health failing,silent'],
    ['Watch the web servers', "slipway fleet --match 'web-*' --watch"],
    ['Write an inventory for Ansible', 'slipway fleet --format ansible > inventory.yaml'],
  ],
  why: [
    ["Show a node's health and the next step", 'slipway why web-1.example.net'],
    ['Also show its files and its facts', 'slipway why web-1.example.net --files --facts'],
  ],
  ui: [
    ['Open the dashboard', 'slipway ui'],
    ['Serve it on a fixed port, for an SSH tunnel', 'slipway ui --port 7450 --no-open'],
    [
      'Run it as a service behind a reverse proxy',
      'slipway ui --listen 127.0.0.1:7450 --public-url https://ops.example.net/slipway/ --token-file ui.token',
    ],
  ],
  plan: [
    ['Show what an update would change in the fleet', 'slipway plan'],
    ['Show every change on one node', 'slipway plan web-1.example.net --full'],
  ],
  'profiles check': [
    ['Validate the profiles in this directory', 'slipway profiles check'],
    ['In a pipeline, also fail on warnings', 'slipway profiles check --publish --strict'],
  ],
  'profiles render': [
    ['Show what a node would receive', 'slipway profiles render web-1.example.net'],
    ['Give the node a label first', 'slipway profiles render web-1.example.net --label role=web'],
  ],
  'profiles diff': [
    ["Show what your uncommitted edits change in the nodes' files", 'slipway profiles diff HEAD'],
    ['Compare with a branch, without a running site', 'slipway profiles diff origin/main --rows'],
  ],
  'secret set': [
    ['Store a random password', 'openssl rand -hex 24 | slipway secret set db_password'],
    ['Give one node its own value', 'slipway secret set api_key --node web-1.example.net --file web-1.key'],
  ],
  'secret list': [
    ['List the secrets', 'slipway secret list'],
    ['List the nodes that have their own value of a secret', 'slipway secret list api_key'],
  ],
  'secret delete': [
    ['Delete a secret that is no longer used', 'slipway secret delete db_password'],
    ["Delete one node's value", 'slipway secret delete api_key --node web-1.example.net'],
  ],
  'identity approve': [
    [
      'Approve a machine by its fingerprint',
      'slipway identity approve db1.example.net SHA256:nThbg6kXUpJWGl7E1IGOCspRomTxdCARLviKw6E5SY8',
    ],
    [
      'Approve machines that have shown a valid token',
      'slipway identity approve web-1.example.net web-2.example.net',
    ],
    ['Approve all such machines whose names match', "slipway identity approve --match 'web-*'"],
  ],
  'identity retire': [
    ['Refuse a machine that has left the fleet', 'slipway identity retire web-9.example.net'],
    ['Refuse every node that enrolled with a leaked token', 'slipway identity retire --token leaked.jwt'],
  ],
  'identity allow-rebind': [
    ['Let a reinstalled machine keep its name', 'slipway identity allow-rebind web-1.example.net'],
    ['Allow a day for the reinstallation', 'slipway identity allow-rebind web-1.example.net --for 1d'],
  ],
  'identity list': [
    ["List the web servers' names", "slipway identity list --match 'web-*'"],
    ['List the nodes that a token enrolled', 'slipway identity list --token provisioning.jwt'],
  ],
  'operator add': [
    ['Write ann.slipway.json, which Ann imports as a context', 'slipway operator add ann'],
    ['Write read-only PEM files for a program', 'slipway operator add cmdb --viewer --pem cmdb'],
  ],
  'operator revoke': [
    ["Revoke all of Ann's certificates", 'slipway operator revoke ann'],
    ['Revoke one certificate', 'slipway operator revoke cmdb/cert.pem'],
  ],
  'context import': [
    ['Save the file that "slipway operator add" wrote', 'slipway context import ann.slipway.json'],
    ['Save it under another name', 'slipway context import ann.slipway.json --name staging'],
  ],
  'context use': [['Send later commands to another site', 'slipway context use staging']],
  'context add': [
    [
      'Save the address and the certificate files of a site',
      'slipway context add prod --provisioner site.example.net --tls-cert cert.pem --tls-key key.pem --tls-ca ca.pem',
    ],
    ['Save the address of a local provisioner that runs without TLS', 'slipway context add local --insecure'],
  ],
  backup: [
    ['Back up the site', 'slipway backup /srv/site.tar.gz'],
    [
      'Encrypt the backup to age public keys',
      'slipway backup /srv/site.age --recipients-file /srv/backup.recipients',
    ],
  ],
  restore: [
    ['Verify a backup', 'slipway restore /srv/site.tar.gz --dry-run'],
    [
      'Restore an encrypted backup, and start the services (as root)',
      'slipway restore /srv/site.age /etc/slipway --systemd --identity backup.key',
    ],
  ],
  update: [
    ['Update one node', 'slipway update web-1.example.net'],
    ['Update the outdated web servers, 5% at a time', "slipway update --match 'web-*' --batch 5%"],
    ['Send a changed secret to the nodes that use it', 'slipway update --secret db_password'],
  ],
  'rollout show': [
    ["Show a rollout's progress", 'slipway rollout show ID'],
    ['Wait for its result', 'slipway rollout show ID --follow'],
  ],
  events: [
    ["Follow one node's events", 'slipway events --follow --host web-1.example.net'],
    ['List what operators did in the last day', 'slipway events --audit --since 1d'],
  ],
  'kubernetes secrets': [
    ['Create or update the Secrets', 'slipway kubernetes secrets | kubectl apply --server-side -f -'],
  ],
};

const examplesPerFamily = 3;

/** Appends the examples to the help of each command below `parent`. */
export function addExamples(parent: Command, parentWords: readonly string[] = []): void {
  for (const command of parent.commands) {
    const words = [...parentWords, command.name()];
    const name = words.join(' ');
    const shown = examples[name] ?? familyExamples(name);
    if (shown.length > 0) {
      const lines = exampleLines(shown).map((line) => `  ${line}`);
      command.addHelpText('after', ['', 'Examples:', ...lines].join('\n'));
    }
    addExamples(command, words);
  }
}

/** Returns the lines of a shell script, with each purpose as a comment. */
export function exampleLines(shown: readonly Example[]): string[] {
  return shown.flatMap(([purpose, commandLine]) => [`# ${purpose}`, commandLine]);
}

/** A family shows the first example of its first subcommands in {@link examples}. */
function familyExamples(family: string): Example[] {
  return Object.entries(examples)
    .filter(([name]) => name.startsWith(`${family} `))
    .flatMap(([, own]) => own.slice(0, 1))
    .slice(0, examplesPerFamily);
}
