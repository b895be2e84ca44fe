// Shows one node of the demo: the steps of its run, from the event log, and the files that it has installed.

import { join } from 'node:path';
import { type Client, connect, type EventOf } from '../../client/index.ts';
import { type InstalledFile, readInstalledFiles } from '../../services/mock-node/offline/installed.ts';
import type { StepCompleted } from '../../shared/gen/readable/slipway/provisioner/v1/events.ts';
import { Step } from '../../shared/gen/slipway/provisioner/v1/host.ts';
import { printable } from '../../shared/telemetry/printable.ts';
import { stepName } from '../presentation/describe/states.ts';
import { formatSpan } from '../presentation/text/time.ts';
import type { Stack } from './launch/stack.ts';

export interface SampleNode {
  readonly identity: string;
  /** The steps of its confirmed run, in order. */
  readonly steps: readonly StepCompleted[];
  /** The time from the end of the run to the confirmation. */
  readonly confirmedAfterMs: number | undefined;
  readonly files: readonly InstalledFile[];
}

const timeoutMs = 30_000;
const maxFiles = 12;

const purposes: Readonly<Partial<Record<StepCompleted['step'], string>>> = {
  IDENTIFY: "check the node's name and mode",
  GET_JWT: 'verify its provisioning token',
  ENROL: 'bind the name to its node key',
  GENERATE_KEY: 'have it generate a key for its server token',
  GET_INVENTORY: 'fetch its facts',
  HELPER: 'choose its configuration',
  CREDENTIALS: 'sign its server token',
  PREPARE_CERTIFICATES: 'fetch the public keys for its certificates',
  ISSUE_CERTIFICATES: 'sign its certificates',
  CONFIGURE: 'send everything in one call',
  RESTART: 'activate the configuration',
};

/**
 * Returns the node that was confirmed first.
 *
 * @throws SlipwayError; Error if no confirmation is in the log, or the node's files cannot be read
 */
export async function readSampleNode(stack: Stack, stop: AbortSignal): Promise<SampleNode> {
  const client = connect({ ...stack.operatorConnection, env: {}, timeoutMs });
  try {
    const { identity, runId, nodeConfirmed } = await firstConfirmation(client, stop);
    const steps: StepCompleted[] = [];
    for await (const event of client.listEvents({ filter: { identity, runId } }))
      if (event.type === 'STEP_COMPLETED') steps.push(event.stepCompleted);
    const files = await readInstalledFiles(join(stack.nodesDirectory, identity));
    return { identity, steps, confirmedAfterMs: nodeConfirmed.after, files };
  } finally {
    client.close();
  }
}

/** Waits for the event, because the metrics count a confirmation before the log has it. */
async function firstConfirmation(client: Client, stop: AbortSignal): Promise<EventOf<'NODE_CONFIRMED'>> {
  const signal = AbortSignal.any([stop, AbortSignal.timeout(timeoutMs)]);
  const events = client.events({ filter: { types: ['NODE_CONFIRMED'] }, position: 'earliest', signal });
  for await (const event of events) if (event.type === 'NODE_CONFIRMED') return event;
  throw new Error('the event log has no confirmation');
}

/** Returns the lines, with control characters escaped. */
export function sampleNodeLines({ identity, steps, confirmedAfterMs, files }: SampleNode): string[] {
  return [
    `the steps of ${identity}:`,
    ...steps.map(({ step, duration }) => stepLine(stepName(Step[step]), duration, purposes[step] ?? '')),
    stepLine('confirmed', confirmedAfterMs, 'the node reports that it runs this configuration'),
    '',
    'it received:',
    ...fileLines(files),
  ].map((line) => printable(line.trimEnd()));
}

function stepLine(name: string, durationMs: number | undefined, purpose: string): string {
  const duration = durationMs === undefined ? '' : formatSpan(durationMs);
  return `  ${name.padEnd(20)} ${duration.padStart(7)}  ${purpose}`;
}

function fileLines(files: readonly InstalledFile[]): string[] {
  const sorted = files.toSorted((a, b) => (a.path < b.path ? -1 : 1));
  // A long list must not hide the credentials.
  const shown = sorted.filter((file, index) => index < maxFiles || describeFile(file) !== '');
  const described = shown.filter((file) => describeFile(file) !== '');
  const width = Math.max(0, ...described.map(({ path }) => path.length));
  const lines = shown.map((file) => `  ${file.path.padEnd(width)}  ${describeFile(file)}`);
  if (shown.length < files.length) lines.push(`  and ${files.length - shown.length} more`);
  return lines;
}

function describeFile({ credential, certificate, settingNames }: InstalledFile): string {
  if (certificate !== undefined)
    return `certificate for ${certificate.subject}, expires ${certificate.expiresAt.toISOString().slice(0, 10)}`;
  if (settingNames !== undefined) return `settings: ${settingNames.join(', ')}`;
  return credential === 'SERVER_TOKEN' ? 'server token' : '';
}
