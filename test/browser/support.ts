// Starts sites and dashboards for one test, and opens their pages.

import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Browser, BrowserContextOptions, Locator, Page } from 'playwright-core';
import { expect, onTestFinished } from 'vitest';
import type { StackOptions } from '../../cli/launch/configuration.js';
import { quoteWord } from '../../cli/launch/quote.js';
import type { Stack } from '../../cli/launch/stack.js';
import { prepareStack } from '../support/e2e/workspace.js';
import { testFolder } from '../support/fakes/fake-terminal.js';
import { connectionFlags, startUiProcess, type UiProcess } from './ui-process.js';

export const markup = '<img src=x onerror="document.title=1"><script>document.title=1</script>';

export interface Site {
  readonly stack: Stack;
  /** Makes the helper succeed for the third node too. */
  repairHelper(): void;
}

/**
 * Starts discovery and the provisioner, but no nodes. The helper fails for the third node, with {@link markup} in its
 * error. Sightings are so rare that only an operator retries a node.
 */
export async function startSite(options: Partial<StackOptions> = {}): Promise<Site> {
  const folder = testFolder();
  const [script, error] = [join(folder, 'helper.sh'), join(folder, 'error.txt')];
  writeFileSync(error, `no rack for ${markup}\n`);
  writeFileSync(
    script,
    `if grep -q '"identity":"node-00003' && cat ${quoteWord(error)} >&2; then exit 1; fi
     echo '{"configuration": {"plugin.choria.server.provision": "false"}}'`,
  );
  const stack = await prepareStack({
    nodes: 4,
    tls: 'required',
    helper: `sh ${quoteWord(script)}`,
    discovery: { interval: '10m' },
    provisioner: { interval: '10m', identify_timeout: '30s' },
    ...options,
  });
  await stack.start('discovery');
  await stack.start('provisioner');
  return { stack, repairHelper: () => rmSync(error) };
}

/** Runs `slipway ui` until the end of the test. */
export async function startUi(
  stack: Stack,
  role = 'operator',
  flags: readonly string[] = [],
): Promise<UiProcess> {
  const ui = await startUiProcess(['ui', '--no-open', ...connectionFlags(stack, role), ...flags]);
  onTestFinished(async () => void (await ui.stop()));
  return ui;
}

/** Opens a page. The test fails if the page throws, violates its security policy or requests another origin. */
export async function openPage(
  browser: Browser,
  url: string,
  options: BrowserContextOptions = {},
): Promise<Page> {
  const page = await browser.newPage(options);
  const problems: string[] = [];
  page.setDefaultTimeout(60_000);
  page.on('pageerror', (error) => problems.push(error.message));
  page.on('console', (message) => {
    if (/Content Security Policy|Trusted/i.test(message.text())) problems.push(message.text());
  });
  page.on('request', (request) => {
    if (new URL(request.url()).origin !== new URL(url).origin) problems.push(request.url());
  });
  onTestFinished(async () => {
    await page.close();
    expect(problems).toEqual([]);
  });
  await page.goto(url);
  return page;
}

/** Polls an element's text, with whitespace collapsed. */
export function expectText(locator: Locator) {
  return expect.poll(async () => (await locator.allInnerTexts()).join(' ').replaceAll(/\s+/g, ' '));
}
