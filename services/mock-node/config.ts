// Validates the mock node's flags and converts them to a configuration. Reports all problems at once.

import { resolve } from 'node:path';
import { findVersionProblem } from '../../shared/agent/core/release.ts';
import { durationMs, monthWarning } from '../../shared/config/durations.ts';
import { misplacedContent } from '../../shared/config/misplaced.ts';
import { suggestion } from '../../shared/config/nearest.ts';
import { messageOf } from '../../shared/errors.ts';
import { expandHome } from '../../shared/files/home.ts';
import { type Identity, parseIdentity } from '../../shared/model/identity.ts';
import { formatHostPort, parseHostPort } from '../../shared/net/addresses.ts';
import { defaultPorts, normaliseAddress } from '../../shared/net/typed-address.ts';
import type { LogLevel } from '../../shared/telemetry/logger.ts';
import type { Addressing } from './api/listeners.ts';
import type { Fault } from './faults/fault.ts';
import { parseFaults } from './faults/parse.ts';
import { readFlags } from './flags.ts';
import { type AssignedPersona, personasOf } from './personas/assignment.ts';
import { parseWeights } from './personas/weights.ts';
import type { Machine } from './platform/agent-facts.ts';
import { identityOf, maxLoopbackNodes } from './swarm/names.ts';
import { maxNodes, readFactsFile, readNodeList } from './swarm/node-list.ts';

export interface MockNodeConfig {
  /** host:port. */
  readonly listen: string;
  /** The host:port of discovery's node listener. If undefined, the nodes do not report. */
  readonly discovery: string | undefined;
  /** One for each node. */
  readonly identities: readonly Identity[];
  /** The nodes of --nodes-file, in the order of `identities`. */
  readonly machines?: readonly Machine[];
  /** Set if the nodes accept services, discovery's addresses and agent releases. */
  readonly managed?: true;
  /** Merged over the facts of managed nodes. */
  readonly facts?: Readonly<Record<string, unknown>>;
  /** Each node's persona. If undefined, all nodes are healthy. */
  readonly personas: readonly AssignedPersona[] | undefined;
  readonly addressing: Addressing;
  /**
   * The host that all nodes report. If empty, they use their loopback address or the report's source address.
   */
  readonly advertiseHost: string;
  /** Set if the nodes call home instead of listening. */
  readonly callHome?: { readonly keepOpen: boolean; readonly streamsPerConnection: number };
  /** Absolute path. If undefined, state is kept in memory. */
  readonly directory: string | undefined;
  readonly tls: boolean;
  /** Set if each node has a node key, and verifies the provisioner's certificate. */
  readonly nodeKey?: true;
  /** If true, all boots in the process use one certificate. */
  readonly shareCertificate: boolean;
  /** Absolute path of discovery's CA certificate. If undefined, the token identifies the CA. */
  readonly caFile: string | undefined;
  /** Absolute path of the provisioning token. */
  readonly tokenFile: string | undefined;
  /** Absolute path of the provisioning secret. */
  readonly secretFile: string | undefined;
  readonly monitorHost: string;
  /** 0 disables the monitor. */
  readonly monitorPort: number;
  readonly startWithinMs: number;
  readonly downMs: number;
  /** The nodes' initial version. If undefined, this program's version is used. */
  readonly release: string | undefined;
  readonly upgradable: boolean;
  /** How long an upgrade takes. */
  readonly upgradeTimeMs: number;
  /** The faults from --fault. The fault file adds to them. */
  readonly faults: readonly Fault[];
  /** Absolute path. */
  readonly faultFile: string | undefined;
  readonly logLevel: LogLevel;
  /** Warnings about the way that values were typed. Absent if there are none. */
  readonly flagWarnings?: readonly string[];
}

/** The command line is invalid. The message has one line for each problem. */
export class FlagError extends Error {
  override readonly name = 'FlagError';
}

const maxStreamsPerConnection = 100;
const logLevels = ['debug', 'info', 'warn', 'error'] as const satisfies LogLevel[];

/**
 * @param args the arguments after the program name
 * @param hostName the default identity of a single node
 * @returns undefined if --help was given
 * @throws FlagError
 */
export function parseFlags(args: readonly string[], hostName: string): MockNodeConfig | undefined {
  const { values, problems } = readFlags(args);
  if (values.help === true) return undefined;
  const refuse = (flag: string, problem: string) => void problems.push(`--${flag} ${problem}`);

  /**
   * Parses one flag. On failure, records the problem and returns `fallback` so that validation can continue.
   */
  const read = <T>(flag: string, fallback: T, parse: () => T): T => {
    try {
      return parse();
    } catch (error) {
      refuse(flag, messageOf(error));
      return fallback;
    }
  };
  const { listen, discovery: typedDiscovery } = values;
  const listenAt = read('listen', { host: '0.0.0.0', port: 0 }, () => parseHostPort(listen));
  const discovery =
    typedDiscovery === undefined
      ? undefined
      : read('discovery', undefined, () => normaliseAddress(typedDiscovery, defaultPorts.reports));
  const pathOf = (
    flag: 'dir' | 'jwt-file' | 'secret-file' | 'ca' | 'fault-file' | 'nodes-file' | 'facts-file',
  ) => {
    const path = values[flag];
    if (path === '') refuse(flag, 'needs a path');
    if (path === undefined) return undefined;
    const content = misplacedContent(resolve(path));
    if (content !== undefined) refuse(flag, `needs a path, and got ${content}`);
    return resolve(expandHome(path));
  };
  const readFile = <T>(flag: 'nodes-file' | 'facts-file', parse: (path: string) => T): T | undefined => {
    const path = pathOf(flag);
    if (path === undefined || values[flag] === '') return undefined;
    return read(flag, undefined, () => parse(path));
  };
  const machines = readFile('nodes-file', readNodeList);
  for (const flag of ['nodes', 'identity', 'personas'] as const) {
    if (values['nodes-file'] !== undefined && values[flag] !== undefined)
      refuse(flag, 'cannot be combined with --nodes-file, which names each node');
  }
  const managed = values.managed === true;
  const facts = readFile('facts-file', readFactsFile);
  if (facts !== undefined && !managed) refuse('facts-file', 'needs --managed');
  const nodes = machines?.length ?? read('nodes', 1, () => parseCount(values.nodes ?? '1', maxNodes));
  const addressing = read('addresses', 'LOOPBACK', () => parseAddressing(values.addresses, nodes));
  const personas = read('personas', undefined, () => parsePersonas(values.personas, values.identity, nodes));
  const identities =
    values.personas === undefined && machines === undefined
      ? read('identity', [], () => parseIdentities(values.identity, nodes, hostName))
      : (machines ?? personas ?? []).map(({ identity }) => identity);
  const monitorPort = read('monitor-port', 0, () => parsePort(values['monitor-port']));
  const logLevel = read('loglevel', 'info', () => parseLogLevel(values.loglevel));
  const startWithinMs = read('start-within', 0, () => parseDuration(values['start-within']));
  const downMs = read('down-time', 0, () => parseDuration(values['down-time']));
  const release = read('release', undefined, () => parseRelease(values.release));
  const upgradable = read('upgradable', true, () => parseYesOrNo(values.upgradable));
  const upgradeTimeMs = read('upgrade-time', 0, () => parseDuration(values['upgrade-time']));
  const advertiseHost = values['advertise-host'];
  if (advertiseHost !== '') {
    read('advertise-host', undefined, () => parseHostPort(formatHostPort(advertiseHost, 1)));
    if (addressing === 'LOOPBACK') {
      refuse(
        'advertise-host',
        'cannot be combined with --addresses loopback, which gives each node its own host',
      );
    }
  }
  if (addressing === 'LOOPBACK' && listenAt.host !== '0.0.0.0') {
    refuse(
      'listen',
      `${listen}: with --addresses loopback it must be 0.0.0.0, which covers every node's address`,
    );
  }
  if (addressing === 'PORTS' && listenAt.port !== 0 && listenAt.port + nodes - 1 > 65_535) {
    refuse('nodes', `${nodes}: not enough ports from ${listenAt.port} to 65535`);
  }
  const keepOpen = values['call-home-keep-open'] ?? false;
  const callsHome = keepOpen || values['call-home'] === true;
  if (callsHome && discovery === undefined) refuse('call-home', 'needs --discovery, which holds the streams');
  const streamsPerConnection = read('streams-per-connection', 1, () =>
    parseCount(values['streams-per-connection'], maxStreamsPerConnection),
  );
  const tls = read('tls-mode', true, () => parseTlsMode(values['tls-mode']));
  if (values['node-key'] && values['no-node-key'])
    refuse('node-key', 'cannot be combined with --no-node-key');
  const nodeKey = values['node-key'] ?? (tls && !values['no-node-key']);
  if (nodeKey && !tls) refuse('node-key', 'needs TLS, because the key signs the boot certificate');
  if (nodeKey && discovery === undefined && values.ca === undefined)
    refuse(
      'ca',
      "is required for node keys, to check the provisioner's certificate; pass --ca or --discovery, or --no-node-key",
    );
  const directory = pathOf('dir');
  const tokenFile = pathOf('jwt-file');
  const secretFile = pathOf('secret-file');
  const caFile = pathOf('ca');
  const faultFile = pathOf('fault-file');
  const parsedFaults = (values.fault ?? []).map(parseFaults);
  for (const problem of parsedFaults.flatMap(({ problems: each }) => each)) refuse('fault', problem);
  if (problems.length > 0) throw new FlagError(problems.join('\n'));
  const flagWarnings = (['start-within', 'down-time', 'upgrade-time'] as const).flatMap((flag) => {
    const warning = monthWarning(values[flag]);
    return warning === undefined ? [] : [`--${flag}: ${warning}`];
  });
  return {
    ...(flagWarnings.length > 0 && { flagWarnings }),
    listen,
    discovery,
    identities,
    ...(machines && { machines }),
    ...(managed && { managed }),
    ...(facts && { facts }),
    personas,
    addressing,
    advertiseHost,
    ...(callsHome && { callHome: { keepOpen, streamsPerConnection } }),
    directory,
    tls,
    ...(nodeKey && { nodeKey }),
    shareCertificate: values['share-certificate'] ?? false,
    caFile,
    tokenFile,
    secretFile,
    monitorHost: values['monitor-host'],
    monitorPort,
    startWithinMs,
    downMs,
    release,
    upgradable,
    upgradeTimeMs,
    faults: parsedFaults.flatMap(({ faults }) => faults),
    faultFile,
    logLevel,
  };
}

function parseCount(text: string, max: number): number {
  const count = /^\d{1,9}$/.test(text) ? Number(text) : 0;
  if (count < 1 || count > max) throw new Error(`${text}: expected a whole number from 1 to ${max}`);
  return count;
}

function parsePort(text: string): number {
  const port = /^\d{1,5}$/.test(text) ? Number(text) : Number.NaN;
  if (!(port <= 65_535)) throw new Error(`${text}: expected a port, 0 to 65535`);
  return port;
}

function parseDuration(text: string): number {
  const ms = durationMs(text);
  if (ms < 0) throw new Error(`${text}: must not be negative`);
  return ms;
}

function parseRelease(version: string | undefined): string | undefined {
  const problem = version === undefined ? undefined : findVersionProblem(version);
  if (problem !== undefined) throw new Error(`${JSON.stringify(version)}: ${problem}`);
  return version;
}

function parseYesOrNo(text: string): boolean {
  if (text !== 'yes' && text !== 'no') throw new Error(`${text}: expected yes or no`);
  return text === 'yes';
}

function parseLogLevel(text: string): LogLevel {
  const level = logLevels.find((each) => each === text);
  if (level === undefined) throw new Error(`${text}: expected one of ${logLevels.join(', ')}`);
  return level;
}

function parseAddressing(text: string, nodes: number): Addressing {
  if (text !== 'loopback' && text !== 'ports') {
    throw new Error(`${text}: expected loopback or ports${suggestion(text, ['loopback', 'ports'])}`);
  }
  if (nodes === 1) return 'SINGLE';
  if (text === 'ports') return 'PORTS';
  if (nodes > maxLoopbackNodes) throw new Error(`loopback: supports at most ${maxLoopbackNodes} nodes`);
  return 'LOOPBACK';
}

function parseIdentities(name: string | undefined, nodes: number, hostName: string): Identity[] {
  if (nodes === 1) {
    const identity = parseIdentity(name ?? hostName);
    if (identity !== undefined) return [identity];
    if (name !== undefined) throw new Error(`${name}: ${identityRule}`);
    throw new Error(
      `must be given: the host name ${JSON.stringify(hostName)} is not a valid identity (${identityRule})`,
    );
  }
  const base = name ?? swarmName;
  return Array.from({ length: nodes }, (_, index) => {
    const identity = identityOf(base, index);
    if (identity === undefined) throw new Error(`${base}: ${identityRule}, including the node number`);
    return identity;
  });
}

/** With personas, identities contain a number and the persona's name, even for a single node. */
function parsePersonas(text: string | undefined, name: string | undefined, nodes: number) {
  return text === undefined ? undefined : personasOf(nodes, parseWeights(text), name ?? swarmName);
}

const swarmName = 'node.swarm.local';

const identityRule =
  'expected 1 to 253 of a-z, 0-9, ".", "_" and "-", starting with a letter or digit and not ending in a dot';

function parseTlsMode(mode: string): boolean {
  if (mode === 'required') return true;
  if (mode === 'insecure') return false;
  const modes = ['required', 'insecure'];
  throw new Error(`${mode}: expected ${modes.join(' or ')}${suggestion(mode, modes)}`);
}

/** Returns startup warnings about insecure or ineffective flags. */
export function warningsOf({ tls, shareCertificate, caFile, ...config }: MockNodeConfig): string[] {
  const warnings = [...(config.flagWarnings ?? [])];
  if (!tls) {
    warnings.push(
      '--tls-mode is insecure: nothing is encrypted and no peer is authenticated. Tokens and proofs give no ' +
        'protection, and anyone who can reach these ports can read and change the traffic',
    );
    const ignored = [
      ...(caFile === undefined ? [] : ['--ca']),
      ...(shareCertificate ? ['--share-certificate'] : []),
    ];
    if (ignored.length > 0) warnings.push(`${ignored.join(', ')}: ignored because --tls-mode is insecure`);
  }
  if (config.tokenFile === undefined && config.secretFile === undefined && !config.nodeKey) {
    warnings.push(
      'neither --jwt-file nor --secret-file is set: any proof is accepted, so callers are not authenticated',
    );
  }
  return warnings;
}
