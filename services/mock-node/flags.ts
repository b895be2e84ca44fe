// Defines the mock node's flags, their defaults and the usage text, and tokenizes the command line.

import { parseArgs } from 'node:util';
import { suggestion } from '../../shared/config/nearest.ts';

export const usage = `usage: slipway mock-node [flags]

Simulate one node that needs provisioning, or a swarm of them. Defaults are in parentheses.

  --listen HOST:PORT        address that the nodes listen on (0.0.0.0:7430); 0.0.0.0 also accepts IPv6,
                            except in a loopback swarm
  --discovery HOST:PORT     discovery's node listener; without it, nodes do not report
  --identity NAME           the node's identity (the host name); for a swarm, the base name
                            (node.swarm.local, which gives node-00001.swarm.local)
  --nodes N                 number of nodes to simulate, up to 200,000 (1)
  --nodes-file PATH         JSON list of nodes, instead of --identity, --nodes and --personas; labels and
                            architecture (amd64) are optional:
                            [{"identity": "a.example.net", "labels": {"zone": "eu"}, "architecture": "arm64"}]
  --addresses loopback      give each node its own loopback address, from 127.1.0.1 (default)
              ports         give each node its own port, from the --listen port
  --advertise-host HOST     host that nodes report; discovery must trust advertised hosts; not for a
                            loopback swarm
  --call-home               open no port; each node holds a stream to discovery, which needs --discovery;
                            a fault that resets the connection or crashes the node cuts the stream
  --call-home-keep-open     like --call-home, and keep the stream after the node is configured
  --streams-per-connection N
                            how many nodes that call home share a connection, up to 100 (50); a real node
                            has its own
  --dir PATH                store state in PATH/IDENTITY; without it, state is kept in memory
  --jwt-file PATH           provisioning token, reloaded at each boot; its cht claim is the secret
  --secret-file PATH        provisioning secret for nodes without a token; with neither, any proof is accepted
  --ca PATH                 discovery's CA certificate (the CA that the token identifies); with neither,
                            nodes do not report
  --tls-mode required       use a new certificate for each boot, and sign reports (default)
             insecure       disable encryption
  --node-key                give each node a lasting node key, and require the provisioner's certificate
                            (default with TLS); needs --ca or --discovery
  --no-node-key             simulate agents that have no node key
  --managed                 accept services, discovery's addresses and agent releases, without running,
                            downloading or contacting anything; report facts like those of a real agent
  --facts-file PATH         JSON object to merge over the facts of managed nodes
  --share-certificate       use one certificate for all boots, so that a large swarm starts faster
  --monitor-port PORT       port for /livez, /readyz and /metrics; 0 disables them (0)
  --monitor-host HOST       host for the monitor port (0.0.0.0)
  --start-within DURATION   spread the first boots over this time (1s)
  --down-time DURATION      mean downtime during a restart or after a crash (100ms)
  --release VERSION         initial version of the nodes (this program's version)
  --upgradable yes          nodes support upgrades (default)
               no           nodes do not support upgrades
  --upgrade-time DURATION   time that an upgrade takes (100ms)
  --fault LIST              comma-separated faults to inject; repeatable. Each fault is
                            [IDENTITY/]RPC:KIND[:VALUE][:PROBABILITY][:xTIMES]; activate:fail fails activations
  --fault-file PATH         file of up to 1 MiB with one or more faults per line, and # comments; reloaded
                            on change and on SIGHUP
  --personas NAME=WEIGHT,…  assign behaviours by weight and add them to the node names: healthy, slow, dead,
                            flapping, looping, cloned, lying, ageing (all healthy)
  --loglevel LEVEL          debug, info, warn or error (info)
  --help                    show this help
`;

const options = {
  listen: { type: 'string', default: '0.0.0.0:7430' },
  discovery: { type: 'string' },
  identity: { type: 'string' },
  nodes: { type: 'string' },
  'nodes-file': { type: 'string' },
  addresses: { type: 'string', default: 'loopback' },
  'advertise-host': { type: 'string', default: '' },
  'call-home': { type: 'boolean' },
  'call-home-keep-open': { type: 'boolean' },
  'streams-per-connection': { type: 'string', default: '50' },
  dir: { type: 'string' },
  'jwt-file': { type: 'string' },
  'secret-file': { type: 'string' },
  ca: { type: 'string' },
  'tls-mode': { type: 'string', default: 'required' },
  'node-key': { type: 'boolean' },
  'no-node-key': { type: 'boolean' },
  managed: { type: 'boolean' },
  'facts-file': { type: 'string' },
  'share-certificate': { type: 'boolean' },
  'monitor-port': { type: 'string', default: '0' },
  'monitor-host': { type: 'string', default: '0.0.0.0' },
  'start-within': { type: 'string', default: '1s' },
  'down-time': { type: 'string', default: '100ms' },
  release: { type: 'string' },
  upgradable: { type: 'string', default: 'yes' },
  'upgrade-time': { type: 'string', default: '100ms' },
  fault: { type: 'string', multiple: true },
  'fault-file': { type: 'string' },
  personas: { type: 'string' },
  loglevel: { type: 'string', default: 'info' },
  help: { type: 'boolean' },
} as const;

export interface RawFlags {
  /** The raw values, with defaults applied. */
  readonly values: ReturnType<typeof parseArgs<{ readonly options: typeof options }>>['values'];
  /** One message for each syntax problem. */
  readonly problems: string[];
}

/**
 * Tokenizes the command line. If a flag is repeated, its last value wins, except that --fault accumulates.
 */
export function readFlags(args: readonly string[]): RawFlags {
  const problems: string[] = [];
  const { tokens } = parseArgs({
    args: [...args],
    options,
    strict: false,
    allowPositionals: true,
    tokens: true,
  });
  const known: string[] = [];
  let afterUnknown = -1;
  for (const token of tokens) {
    if (token.kind === 'positional') {
      // An argument after an unknown flag is probably its value, so it is not reported separately.
      if (token.index !== afterUnknown)
        problems.push(`${token.value}: unexpected argument; only flags are accepted`);
    } else if (token.kind === 'option' && !Object.hasOwn(options, token.name)) {
      afterUnknown = token.index + 1;
      problems.push(`${token.rawName}: unknown flag${suggestFlag(token.name)}`);
    } else if (token.kind === 'option' && isSwitch(token.name)) {
      if (token.inlineValue === true) problems.push(`${token.rawName} takes no value`);
      known.push(`--${token.name}`);
    } else if (token.kind === 'option') {
      const separate = token.inlineValue === false && token.value.startsWith('--');
      if (token.value === undefined || separate) problems.push(`${token.rawName} needs a value`);
      else known.push(`--${token.name}=${token.value}`);
    }
  }
  return { values: parseArgs({ args: known, options }).values, problems };
}

function isSwitch(name: string): boolean {
  return Object.entries(options).some(([each, { type }]) => each === name && type === 'boolean');
}

function suggestFlag(name: string): string {
  return suggestion(name, Object.keys(options)).replace('did you mean ', 'did you mean --');
}
