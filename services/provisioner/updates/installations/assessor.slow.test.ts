// Compares the stored assessments with a full pass, after random edits, reports and restarts.

import { setImmediate } from 'node:timers/promises';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { stringify } from 'yaml';
import { assessedSite, setOf } from '../../../../test/support/harnesses/assessment-harness.ts';
import { identity } from '../../../../test/support/node-events.ts';
import { inputFor } from '../../../../test/support/plans.ts';
import {
  rowCells,
  rowColumns,
  rowHeader,
  rowNames,
  rowTemplate,
  rowVars,
} from '../../../../test/support/row-templates.ts';

const name = fc.constantFrom(...rowNames);
const role = fc.constantFrom('web', 'db');
const word = fc.constantFrom('one', 'two');
const template = fc.oneof(
  rowTemplate,
  fc.constantFrom(
    '{{ secrets.key }}',
    '{{ facts.os }} {{ labels.zone }}',
    '{{ data | json }}',
    '{{ vars.word }}',
  ),
);
const firstMatch = fc.constantFrom<object>(
  { identity: 'none' },
  { identity: 'n1' },
  { facts: { os: 'two' } },
  { labels: { zone: 'r2' } },
  { data: { spare: true } },
  { tpm: { ek_sha256: 'one' } },
);
const change = fc.oneof(
  { weight: 5, arbitrary: fc.record({ kind: fc.constant('row'), name, cells: fc.option(rowCells) }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant('template'), role, template }) },
  { weight: 3, arbitrary: fc.record({ kind: fc.constant('deliver'), name }) },
  { weight: 3, arbitrary: fc.record({ kind: fc.constantFrom('facts', 'label', 'tpm'), name, word }) },
  {
    weight: 3,
    arbitrary: fc.record({ kind: fc.constantFrom('secret', 'source', 'variable', 'types', 'setting'), word }),
  },
  fc.record({ kind: fc.constant('match'), match: firstMatch }),
  fc.record({ kind: fc.constantFrom('restart', 'no secret') }),
);
/** A step lets the assessor run for some turns of the event loop, or until it is done. */
const steps = fc.array(fc.tuple(change, fc.option(fc.nat(6), { freq: 2 })), { minLength: 5, maxLength: 20 });

type Change = typeof change extends fc.Arbitrary<infer Value> ? Value : never;
type Site = Awaited<ReturnType<typeof assessedSite>>;

class Files {
  rows = new Map<string, string>(
    rowNames.slice(0, 4).map((each, at) => [each, `${at % 2 ? 'db' : 'web'},r1,4,no`]),
  );
  templates = { web: '', db: '' };
  words = { secret: 'one', source: 'one', variable: 'one', types: 'one' };
  match: object = { identity: 'none' };

  load() {
    const { secret, source, variable, types } = this.words;
    const profileOf = (each: string) => ({
      name: each,
      match: { data: { role: each } },
      include: ['base'],
      files: [{ path: 'f', template: each }],
    });
    const base = {
      vars: { ...rowVars, word: variable },
      secrets: ['key'],
      files: [{ path: 's', source: 'source' }],
    };
    const first = {
      name: 'first',
      match: this.match,
      upgrade: '9.0.0',
      files: [{ path: 'f', content: 'x' }],
    };
    const yaml = stringify({
      data: 'csv',
      columns: types === 'one' ? rowColumns : {},
      parts: { base },
      profiles: [first, profileOf('web'), profileOf('db')],
    });
    const csv = [rowHeader, ...[...this.rows].map((row) => row.join())].join('\n');
    return setOf({ 'profiles.yaml': yaml, csv, source, ...this.templates }, { key: secret });
  }
}

/** No change of a node is enqueued, as after a crash, so only its digest can reveal it. */
async function apply(step: Change, files: Files, site: Site) {
  switch (step.kind) {
    case 'row':
      return step.cells === null ? files.rows.delete(step.name) : files.rows.set(step.name, step.cells);
    case 'template':
      return Object.assign(files.templates, { [step.role]: step.template });
    case 'match':
      return Object.assign(files, { match: step.match });
    case 'no secret':
      return Object.assign(files.words, { secret: '' });
    case 'setting':
      return Object.assign(site.config, { upgrades_optional: step.word === 'two' });
    case 'deliver':
      return await site.deliver(step.name);
    case 'restart':
      return site.restart();
    case 'label':
      return site.records.update(identity(step.name), () => ({
        labels: { zone: step.word === 'one' ? 'r1' : 'r2' },
      }));
    case 'tpm':
      return await site.bind(step.name, { changedAt: 1, tpm: { ekSha256: step.word, certified: true } });
    case 'facts': {
      const { inventory } = inputFor(step.name, { os: step.word });
      await site.deliveries.storeFacts(identity(step.name), { ...inventory, factsDigest: step.word });
      return site.records.update(identity(step.name), ({ installation }) => ({
        installation: installation && { ...installation, reportKey: step.word },
      }));
    }
    default:
      return Object.assign(files.words, { [step.kind]: step.word });
  }
}

async function planOf(site: Site, reuseAssessments: boolean) {
  const { nodes } = await site.page({ reuseAssessments });
  // A reused assessment gives neither the fingerprint nor the secrets.
  return nodes.map(({ fingerprint, secrets, ...plan }) => ({
    added: [],
    changed: [],
    removed: [],
    ...plan,
    ...(plan.result !== 'UNCHANGED' && { secrets }),
  }));
}

test('the stored assessments, and a plan that reuses them, equal those of a full pass', {
  timeout: 600_000,
}, async () => {
  const seen = new Set<string>();
  const property = fc.property(template, template, firstMatch, steps, async (web, db, match, history) => {
    const files = Object.assign(new Files(), { templates: { web, db }, match });
    const site = await assessedSite(await files.load());
    for (const each of rowNames) await site.deliver(each);
    for (const [step, turns] of [...history, [{ kind: 'restart' }, null] as const]) {
      await apply(step, files, site);
      site.profiles.current = await files.load();
      void site.assessor.scan();
      for (let turn = 0; turn < (turns ?? 0); turn++) await setImmediate();
      if (turns !== null) continue;
      expect(await planOf(site, true)).toEqual(await planOf(site, false));
      await site.settle();
      for (const record of site.records.all()) {
        expect({ ...record.assessment, inputs: undefined }).toEqual(await site.assessAfresh(record));
        expect(site.assessor.isStale(record)).toBe(false);
        seen.add(record.assessment?.reason ?? record.assessment?.condition ?? '');
      }
    }
  });
  await fc.assert(property, { numRuns: 3 * Number(process.env.FC_RUNS ?? 20), seed: 1 });
  expect([...seen]).toEqual(
    expect.arrayContaining([
      'CURRENT',
      'OUTDATED',
      'PROFILE_FAILED',
      'PROFILE_LOST',
      'SECRET_MISSING',
      'NOT_UPDATABLE',
    ]),
  );
});
