// Starts the system's Chromium without a window. The tests never download a browser.

import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { type Browser, chromium } from 'playwright-core';

const names = ['chromium', 'chromium-browser', 'google-chrome'];

/** @throws Error if no browser is on the PATH */
export function launchChromium(): Promise<Browser> {
  const folders = (process.env.PATH ?? '').split(delimiter);
  const executablePath = names
    .flatMap((name) => folders.map((folder) => join(folder, name)))
    .find(existsSync);
  if (executablePath === undefined)
    throw new Error(`none of ${names.join(', ')} is on the PATH: install Chromium`);
  return chromium.launch({
    executablePath,
    // Chromium cannot start its sandbox as root. Playwright passes --no-sandbox if this is false.
    chromiumSandbox: process.getuid?.() !== 0,
    args: [
      '--disable-gpu',
      '--disable-quic',
      '--disable-background-networking',
      '--disable-component-update',
      '--disable-sync',
    ],
  });
}
