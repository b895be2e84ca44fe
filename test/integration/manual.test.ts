// Checks the manual against the code: log messages, API errors, generated tables and links.

import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import * as z from 'zod';
import { withRpcErrors } from '../../services/provisioner/api/control-status.ts';
import { apiErrors } from '../../services/provisioner/model/api-errors.ts';
import {
  ControlError,
  type ControlErrorKind,
  type ControlErrorReason,
} from '../../services/provisioner/model/control-error.ts';
import { duration, flag, listenAddress, listOf, text, wholeNumber } from '../../shared/config/fields.ts';
import { type RpcError, statusName } from '../../shared/grpc/errors.ts';
import { productVersion } from '../../shared/telemetry/version.ts';
import { generatedPages } from '../docs/generated.ts';
import { metricRows } from '../docs/monitoring.ts';
import { settingRows } from '../docs/setting-rows.ts';
import { type Call, callsOf, nameOf, propertiesOf, sourceFiles, stringOf } from '../docs/syntax.ts';
import { previousRelease } from '../support/previous-release.ts';
import { allPages, Page, quoted } from './manual-support.ts';

describe('the rows of the settings reference', () => {
  test('show each default as YAML, and the range that the field enforces', () => {
    const schema = z.object({
      hold: duration({ min: '1s', max: '1h' }).prefault('60s').describe('Hold.'),
      listen: listenAddress().default('[::]:7430').describe('Listener.'),
      workers: wholeNumber(1, 10_000).default(4).meta({ description: 'Runs.', defaultText: 'the cores' }),
      hooks: listOf(z.object({ url: text().describe('URL.') }))
        .optional()
        .describe('Hooks.'),
    });
    expect(settingRows(schema)).toEqual([
      { path: 'hold', defaultValue: '`60s`', meaning: 'Hold. From `1s` to `1h`.' },
      { path: 'listen', defaultValue: '`"[::]:7430"`', meaning: 'Listener.' },
      { path: 'workers', defaultValue: 'the cores', meaning: 'Runs. From 1 to 10,000.' },
      { path: 'hooks', defaultValue: 'none', meaning: 'Hooks.' },
      { path: 'hooks[].url', defaultValue: 'required', meaning: 'URL.' },
    ]);
  });

  test('reject a setting without a description', () => {
    const schema = z.object({ features: z.object({ jwt: flag().default(false) }) });
    expect(() => settingRows(schema)).toThrow('features.jwt has no description');
  });
});

describe('the rows of the metrics reference', () => {
  const rowsOf = (text: string) => metricRows('discovery', [{ path: 'example.ts', text }]);

  test('have the name, labels, type and help of each registration', () => {
    const text =
      "metrics.counter({ name: 'runs_total', help: 'Runs.', labels: { outcome, reason: reasons } });";
    expect(rowsOf(text)).toEqual([
      { name: 'slipway_discovery_runs_total', labels: ['outcome', 'reason'], type: 'counter', help: 'Runs.' },
    ]);
  });

  test.each(["name, help: 'Runs.'", "name: 'runs', help", "name: 'runs', help: 'Runs.', labels"])(
    'reject the computed options { %s }',
    (options) => {
      expect(() => rowsOf(`metrics.gauge({ ${options} });`)).toThrow('example.ts');
    },
  );
});

test('each documented log message is in the source, beside its event', () => {
  // The source inserts a value at each of these places, so the text around them is searched for in pieces.
  const insertions = /…|[:;]|\b(?:NAME|ID|CAUSE|CHANGE|COMMIT|OUTCOME)\b|(its original)/;
  const files = sourceFiles('services', 'shared');
  const rows = new Page('docs/reference/metrics-and-alerts.md')
    .tablesUnder('Log lines')
    .flatMap(([header, ...body]) => (header?.[1] === 'Message' ? body : []));
  const missing = rows.flatMap(([events = '', messages = '']) => {
    const names = quoted(events).flatMap((event) => [`'${event}'`, `${event.toUpperCase()}: {`]);
    const candidates = files.filter(({ text }) => names.some((name) => text.includes(name)));
    return quoted(messages).filter((message) => {
      const pieces = message.split(insertions).filter(Boolean);
      return !candidates.some(({ text }) => pieces.every((piece) => text.includes(piece.trim())));
    });
  });
  expect(rows.length).toBeGreaterThan(50);
  expect(missing).toEqual([]);
});

test('the table of API errors has the status and the reason of each error that the provisioner creates', async () => {
  const documented = Object.entries(apiErrors).flatMap(([code, reasons]) =>
    Object.keys(reasons).map((reason) => `${code} ${reason}`),
  );
  const calls = callsOf(
    ['RpcError', 'ControlError'],
    sourceFiles('services/provisioner', 'shared/grpc/server'),
  );
  const created = (await Promise.all(calls.map(statusAndReason))).filter((each) => each !== undefined);
  expect(created.length).toBeGreaterThan(50);
  expect(new Set(created.filter((each) => !documented.includes(each)))).toEqual(
    // These describe a node's reply or a change's end.
    new Set([
      'FAILED_PRECONDITION IDENTITY_MISMATCH',
      'FAILED_PRECONDITION REPLY_INVALID',
      'FAILED_PRECONDITION RPC_FAILED',
      'FAILED_PRECONDITION OPERATOR',
      'FAILED_PRECONDITION MEMBERS_LATE',
      'ABORTED SUPERSEDED',
    ]),
  );
});

test.each(await generatedPages())('the generated tables in $path are up to date', ({ current, expected }) => {
  expect(current, 'run "npm run docs"').toBe(expected);
});

test.each(allPages())('$path has no broken links', (page) => {
  expect(page.brokenLinks()).toEqual([]);
});

test('the changelog starts with this version and the release that the upgrade test builds', () => {
  const versions = changelogSections().map((section) => section.split(/\s/)[0]);
  expect(versions.slice(0, 2)).toEqual([productVersion(), previousRelease.version]);
});

test('each upgrade in the changelog has its required steps first, and then at most five highlights', () => {
  for (const section of changelogSections().slice(0, -1)) {
    const [, steps, highlights = ''] = section.split(/^### /m);
    expect(steps).toMatch(/^Before you upgrade/);
    expect(highlights).toMatch(/^Highlights/);
    expect(highlights.match(/^- /gm)?.length ?? 0).toBeLessThanOrEqual(5);
  }
});

function changelogSections(): string[] {
  return readFileSync('CHANGELOG.md', 'utf8').split(/^## /m).slice(1);
}

/** Returns undefined if the error has no reason, or if its status or reason is computed. */
async function statusAndReason({ callee, args }: Call): Promise<string | undefined> {
  if (callee === 'RpcError') {
    const reason = stringOf(propertiesOf(args[2]).get('reason'));
    return args[0]?.type === 'MemberExpression' && reason ? `${nameOf(args[0])} ${reason}` : undefined;
  }
  const kind = stringOf(args[0]) as ControlErrorKind | undefined;
  const reason = stringOf(args[1]) as ControlErrorReason | undefined;
  if (kind === undefined || reason === undefined) return undefined;
  return await withRpcErrors(() => Promise.reject(new ControlError(kind, reason, ''))).catch(
    (error: RpcError) => `${statusName(error.code)} ${error.reason}`,
  );
}
