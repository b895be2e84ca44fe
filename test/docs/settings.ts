// Renders the reference of settings.

import type { Regions } from './markdown.js';

export function settingRegions(): Regions {
  return {};
}
