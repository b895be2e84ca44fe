// Fills a stopped site's store with copies of one provisioned node. Each has its own name, row and digests, so it is current.

import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { stringify } from 'yaml';
import { sitePaths } from '../../../cli/site/file-table.ts';
import { ProfileFiles } from '../../../services/provisioner/content/profiles/files.ts';
import { loadProfiles } from '../../../services/provisioner/content/profiles/load.ts';
import { evaluateProfiles } from '../../../services/provisioner/content/profiles/profile-set.ts';
import { JournalFile } from '../../../services/provisioner/state/store/local/journal-file.ts';
import { digestsOf } from '../../../services/provisioner/updates/deliveries/digests.ts';
import type { Identity } from '../../../shared/model/identity.ts';
import type { Site } from './site.ts';

interface Line {
  readonly record?: { readonly identity: string };
  readonly entry?: { readonly space: string; readonly key: string };
}

const dataFile = 'nodes.csv';
const original = 'seed-0.example.invalid';
const batchSize = 5_000;

/** Adds rows for these nodes to the data file. */
export function addRows(site: Site, names: readonly string[]): void {
  appendFileSync(site.path(dataFile), names.map((name) => `${name},web,r1\n`).join(''));
}

/** Leaves discovery running, and the provisioner stopped with `count` nodes in its data_dir. */
export async function storeNodes(site: Site, count: number): Promise<void> {
  writeProfiles(site);
  await provisionOriginal(site);
  const textsOf = await distinctTexts(site);
  const records = await openCopier(site.path('data/nodes.journal'), textsOf(original));
  const keyed = await openCopier(site.path('data/keyed.journal'), textsOf(original));
  for (let first = 1; first < count; first += batchSize) {
    const names = Array.from(
      { length: Math.min(batchSize, count - first) },
      (_, at) => `node-${String(first + at).padStart(6, '0')}.example.invalid`,
    );
    const copies = names.map(textsOf);
    await Promise.all([records(copies), keyed(copies)]);
    addRows(site, names);
  }
}

/** Each node gets five templates and a certificate. */
function writeProfiles(site: Site): void {
  const settings = Array.from({ length: 30 }, (_, index) => `setting_${index} = a plain value\n`);
  writeFileSync(site.path('app.conf'), `name {{ identity }} rack {{ data.rack }}\n${settings.join('')}`);
  const profile = {
    name: 'web',
    match: { data: { role: 'web' } },
    certificate: { directory: '/etc/app/tls' },
    files: [1, 2, 3, 4, 5].map((number) => ({ path: `/etc/app/${number}.conf`, template: 'app.conf' })),
  };
  writeFileSync(site.path(sitePaths.profiles), stringify({ data: dataFile, profiles: [profile] }));
  writeFileSync(site.path(dataFile), 'identity,role,rack\n');
  addRows(site, [original]);
}

/** Two updates give the node the three deliveries that a store keeps at most. */
async function provisionOriginal(site: Site): Promise<void> {
  site.setPace(1_000);
  await site.start('discovery');
  await site.start('provisioner');
  const node = await site.startNodes({
    prefix: 'seed',
    nodes: 1,
    withinMs: 0,
    simulators: 1,
    flags: ['--call-home-keep-open'],
  });
  await site.untilConfirmed(1);
  for (let update = 0; update < 2; update++) await site.slipway('update', original, '--force', '--yes');
  await site.until('a current node', 1, async () =>
    (await site.slipway('fleet', '--json')).includes('CURRENT'),
  );
  await site.stopNodes(node);
  await site.stop('provisioner', 'SIGTERM');
}

/** Returns a function that lists the texts in which a node's stored data differs from another's. */
async function distinctTexts(site: Site): Promise<(name: string) => string[]> {
  const key = readFileSync(site.path(sitePaths.digestKey), 'utf8').trim();
  const { set } = await loadProfiles(new ProfileFiles(site.path(sitePaths.profiles)));
  const input = { identity: original as Identity, inventory: { factsJson: '{}' }, labels: {} };
  const reply = evaluateProfiles(set, input)?.reply;
  if (reply === undefined) throw new Error(`no profile matches ${original}`);
  return (name) => {
    const files = reply.files.map((file) => ({
      ...file,
      content: Buffer.from(String(file.content).replace(original, name)),
    }));
    return [name, ...Object.values(digestsOf(key, name as Identity, { ...reply, files }, true))];
  };
}

/** Returns a function that appends the original's last lines to the journal, once for each list of replacement texts. */
async function openCopier(
  path: string,
  texts: readonly string[],
): Promise<(copies: readonly string[][]) => Promise<void>> {
  const journal = new JournalFile<Line>(path);
  const lines = new Map<string | undefined, string>();
  await journal.read((line) => {
    if ((line?.record?.identity ?? line?.entry?.key) === original)
      lines.set(line?.entry?.space, JSON.stringify(line));
  });
  const pattern = new RegExp(texts.join('|'), 'g');
  const copy = (line: string, replacements: readonly string[]): Line =>
    JSON.parse(line.replace(pattern, (text) => replacements[texts.indexOf(text)] ?? text));
  return (copies) =>
    journal.append(copies.flatMap((each) => [...lines.values()].map((line) => copy(line, each))));
}
