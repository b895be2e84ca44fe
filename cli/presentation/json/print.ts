// Prints JSON with terminal control characters escaped. The protobuf JSON converter is loaded on demand.

import { printableJson } from '../../../shared/telemetry/printable.ts';
import type { Terminal } from '../../terminal.ts';
import type { MessageCodec } from './document.ts';

export const indentation = '  ';

/** @param name the full message name, such as `slipway.provisioner.v1.GetStatusResponse` */
export async function printJson<T>(
  name: string,
  codec: MessageCodec<T>,
  message: T,
  terminal: Pick<Terminal, 'out'>,
): Promise<void> {
  const { toDocument } = await import('./document.ts');
  terminal.out(jsonDocument(toDocument(name, codec, message)));
}

/** Returns indented JSON with a final newline. */
export function jsonDocument(value: unknown): string {
  return `${jsonText(value)}\n`;
}

/** Returns indented JSON without a final newline. */
export function jsonText(value: unknown): string {
  return printableJson(JSON.stringify(value, undefined, indentation));
}
