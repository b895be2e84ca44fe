// Defines the oldest release whose programs work with this one.

export const oldestRelease = '0.7.0';

export function isOldRelease(version: string): boolean {
  return /^0+\.0*[0-6]\./.test(version);
}
