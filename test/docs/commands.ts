// Renders the reference of commands.

import type { Regions } from './markdown.js';

export async function commandRegions(): Promise<Regions> {
  return {};
}
