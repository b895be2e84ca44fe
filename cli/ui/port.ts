// Parses the dashboard's `--port`.

/** Returns undefined unless the text is a number from 0 to 65535. */
export function parsePort(text: string): number | undefined {
  return /^\d{1,5}$/.test(text) && Number(text) <= 65_535 ? Number(text) : undefined;
}
