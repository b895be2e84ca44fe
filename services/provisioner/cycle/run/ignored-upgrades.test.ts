import { describe, expect, it } from 'vitest';
import { RunHarness } from '../../../../test/support/harnesses/run-harness.ts';
import { nodeRecord } from '../../../../test/support/node-records.ts';
import type { HelperReply } from '../../model/helper.ts';
import type { NodeRecord } from '../../model/node-record.ts';
import { IgnoredUpgrades } from './ignored-upgrades.ts';
import type { RunResult } from './run.ts';

/** A node of version 1.0.0, with its record in memory and as last flushed. */
class Site {
  record: NodeRecord = nodeRecord('n1');
  flushed: NodeRecord | undefined;
  readonly warnings: string[] = [];
  readonly #ignoredUpgrades = new IgnoredUpgrades({
    get: () => this.record,
    update: (_identity, changeOf) => {
      this.record = { ...this.record, ...changeOf(this.record) };
    },
    flush: async () => {
      this.flushed = this.record;
    },
  });

  async run(reply: Partial<HelperReply>, upgrades = false): Promise<RunResult> {
    const harness = new RunHarness({ ignoredUpgrades: this.#ignoredUpgrades, features: { upgrades } });
    harness.helper.replies(reply);
    const result = await harness.run();
    this.warnings.push(...harness.warnings);
    return result;
  }
}

describe('a requested upgrade while upgrades are off', () => {
  it('is written to the record at once, and the node is configured', async () => {
    const site = new Site();
    const { outcome, runId } = await site.run({ upgrade: '2.0.0' });
    expect(outcome.kind).toBe('PROVISIONED');
    expect(site.flushed?.ignoredUpgrade).toEqual({ version: '2.0.0', runId });
  });

  it('is logged once, and the record has the latest request', async () => {
    const site = new Site();
    for (const upgrade of ['2.0.0', '', '3.0.0']) await site.run({ upgrade });
    expect(site.warnings).toEqual([expect.stringContaining('set features.upgrades')]);
    expect(site.flushed?.ignoredUpgrade?.version).toBe('3.0.0');
  });

  it.each(['s3cret\n', 's3cret'.repeat(50)])('is recorded without an invalid version', async (upgrade) => {
    const site = new Site();
    expect((await site.run({ upgrade })).outcome.kind).toBe('PROVISIONED');
    expect(site.record.ignoredUpgrade?.version).toBe('');
    expect(site.warnings).toEqual([expect.not.stringContaining('s3cret')]);
  });
});

it.each<[string, Partial<HelperReply>, boolean]>([
  ['requests no upgrade', {}, false],
  ["requests the node's version", { upgrade: '0:1.0.0' }, false],
  ['defers the node', { upgrade: '2.0.0', defer: true }, false],
  ['refuses the node', { upgrade: '2.0.0', refuse: true }, false],
  ['shuts the node down', { upgrade: '2.0.0', shutdown: true }, false],
  ['arrives while upgrades are on', { upgrade: '2.0.0' }, true],
])('a reply that %s clears an ignored upgrade, and logs none', async (_title, reply, upgrades) => {
  const earlier = new Site();
  await earlier.run({ upgrade: '2.0.0' });
  const site = new Site();
  site.record = earlier.record;
  await site.run(reply, upgrades);
  expect(site.flushed).toMatchObject({ ignoredUpgrade: undefined });
  expect(site.warnings.join()).not.toContain('upgrade');
});
