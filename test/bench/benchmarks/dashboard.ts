// The `dashboard` benchmark: how long the pages of `slipway ui` take in Chromium with many node records.

import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import type { Browser } from 'playwright-core';
import type { Stack } from '../../../cli/demo/launch/stack.ts';
import { launchChromium } from '../../browser/chromium.ts';
import { connectionFlags, startUiProcess } from '../../browser/ui-process.ts';
import { seedRecords } from '../fleet/seed-records.ts';
import { dispose, prepareStack } from '../fleet/stack.ts';
import type { BenchOptions } from '../options.ts';
import { UsageMeter } from '../process/usage.ts';
import { median, rounded } from '../statistics.ts';

export interface DashboardResult {
  readonly records: number;
  /** From launching `slipway ui` until it prints its URL. */
  readonly startMs: number;
  /** From navigating in a new browser profile until the page shows its data. Medians. */
  readonly overviewMs: number;
  readonly nodesMs: number;
  /** The same for the nodes page with a search that only the last record matches. */
  readonly searchMs: number;
  /** The same for the nodes page sorted by the time of the last change, newest first. */
  readonly sortedMs: number;
  /** The provisioner's CPU time per second while the overview is open. */
  readonly provisionerCpuMs: number;
}

const rounds = 5;
const watchSeconds = 10;

export async function measureDashboard(
  options: BenchOptions,
  newDirectory: () => string,
): Promise<{ readonly sizes: readonly DashboardResult[] }> {
  const sizes: DashboardResult[] = [];
  const browser = await launchChromium();
  try {
    for (const records of options.sizes.length > 0 ? options.sizes : [50_000]) {
      const stack = await prepareStack(newDirectory(), options.fleet);
      sizes.push(await measure(browser, stack, records).finally(() => dispose(stack, options.keep)));
    }
  } finally {
    await browser.close();
  }
  return { sizes };
}

async function measure(browser: Browser, stack: Stack, records: number): Promise<DashboardResult> {
  await seedRecords(join(stack.directory, 'provisioner-data'), records);
  await stack.start('discovery');
  const { pid } = await stack.start('provisioner');
  const began = performance.now();
  const { url, stop } = await startUiProcess(['ui', '--no-open', ...connectionFlags(stack, 'viewer')]);
  const startMs = rounded(performance.now() - began);
  try {
    const last = String(records - 1).padStart(6, '0');
    const overviewMs = await timePage(browser, url, '.totals');
    const nodesMs = await timePage(browser, `${url}#/nodes`, 'td.identity');
    const searchMs = await timePage(browser, `${url}#/nodes?search=${last}`, 'td.identity');
    const sortedMs = await timePage(browser, `${url}#/nodes?sort=changed&dir=desc`, 'td.identity');
    await (await browser.newPage()).goto(url);
    const usage = new UsageMeter({ provisioner: () => [pid] });
    await wait(watchSeconds * 1000);
    const provisionerCpuMs = rounded((usage.now.provisioner?.cpuMs ?? 0) / watchSeconds);
    return { records, startMs, overviewMs, nodesMs, searchMs, sortedMs, provisionerCpuMs };
  } finally {
    await stop();
  }
}

async function timePage(browser: Browser, url: string, selector: string): Promise<number> {
  const times: number[] = [];
  for (let round = 0; round < rounds; round += 1) {
    const page = await browser.newPage();
    // The page notes the time itself, because Playwright's own polling would add to it.
    await page.addInitScript(`new MutationObserver(() => {
      if (document.querySelector('${selector}')) requestAnimationFrame(() => { window.shownAt ??= performance.now(); });
    }).observe(document, { childList: true, subtree: true })`);
    await page.goto(url);
    await page.locator(selector).first().waitFor();
    times.push(
      await page.evaluate<number>('new Promise((done) => requestAnimationFrame(() => done(window.shownAt)))'),
    );
    await page.close();
  }
  return rounded(median(times));
}
