// Starts sites and dashboards for one test, and opens their pages.

import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import axe from 'axe-core';
import type { Browser, BrowserContextOptions, Locator, Page } from 'playwright-core';
import { expect, onTestFinished } from 'vitest';
import type { StackOptions } from '../../cli/demo/launch/configuration.ts';
import type { Stack } from '../../cli/demo/launch/stack.ts';
import { quoteWord } from '../../shared/process/shell-words.ts';
import type { InitStackOptions } from '../support/e2e/init-stack.ts';
import { prepareStack } from '../support/e2e/workspace.ts';
import { testFolder } from '../support/fakes/fake-terminal.ts';
import { connectionFlags, startUiProcess, type UiProcess } from './ui-process.ts';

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
export async function startSite(
  options: Partial<InitStackOptions> = {},
  prepare: (options: Omit<StackOptions, 'directory'>) => Promise<Stack> = prepareStack,
): Promise<Site> {
  const folder = testFolder();
  const [script, error] = [join(folder, 'helper.sh'), join(folder, 'error.txt')];
  writeFileSync(error, `no rack for ${markup}\n`);
  writeFileSync(
    script,
    `if grep -q '"identity":"node-00003' && cat ${quoteWord(error)} >&2; then exit 1; fi
     echo '{"configuration": {"plugin.choria.server.provision": "false"}}'`,
  );
  const stack = await prepare({
    nodes: 4,
    helper: `sh ${quoteWord(script)}`,
    discovery: { interval: '10m' },
    provisioner: { interval: '10m' },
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

export const region = (page: Page, name: string) => page.getByRole('region', { name, exact: true });
export const button = (page: Page, name: string) => page.getByRole('button', { name, exact: true });
export const navigate = (page: Page, name: string) =>
  page.getByRole('navigation').getByRole('link', { name }).click();
export const names = (page: Page) => expect.poll(() => page.locator('td.identity').allInnerTexts());

/** Clicks a button, and then the dialog's button that confirms the action. */
export async function confirm(page: Page, action: string, confirmation = action): Promise<void> {
  await button(page, action).click();
  await page.getByRole('dialog').getByRole('button', { name: confirmation }).click();
}

/** Checks the page as it is now with axe-core in both themes, and that it fits a phone. */
export async function expectAccessible(page: Page): Promise<void> {
  await page.locator('[aria-busy=true]').first().waitFor({ state: 'detached' });
  if (await page.evaluate('!globalThis.axe')) await page.evaluate(axe.source);
  const viewport = page.viewportSize() ?? { width: 1280, height: 720 };
  for (const [theme, width] of [
    ['light', viewport.width],
    ['dark', 375],
  ] as const) {
    await page.emulateMedia({ colorScheme: theme });
    await page.setViewportSize({ ...viewport, width });
    await page.locator(`html[data-theme=${theme}]`).waitFor();
    const { violations } = await page.evaluate<axe.AxeResults>('axe.run({ resultTypes: ["violations"] })');
    const found = violations.flatMap(({ id, nodes }) => nodes.map(({ html }) => `${id}: ${html}`));
    expect(found, `${page.url()} in the ${theme} theme`).toEqual([]);
    expect(await page.evaluate('document.documentElement.scrollWidth > innerWidth'), page.url()).toBe(false);
  }
  await page.setViewportSize(viewport);
}
