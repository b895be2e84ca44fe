// Defines the test files that the gate must always run, in the core section of gate.txt, and those that
// also run with the newest PostgreSQL.

/** Each pattern must match a whole path. A new file that matches one joins the core. */
const patterns: Readonly<Record<string, readonly string[]>> = {
  "discovery's stream": [
    'services/discovery/.*\\.slow',
    'test/integration/(discovery-.*|provisioner-watch|call-home)',
  ],
  'the queue': [
    'test/faults/model/model',
    'test/integration/provisioner-(app|control|status)',
    'test/e2e/(dead-nodes|shutdown)',
  ],
  'the steps of the cycle, with defer, shutdown and upgrade': [
    'test/faults/matrix/(?!updates).*',
    'test/integration/(run-.*|misbehaving-nodes)',
    'test/e2e/(smoke|agent/agent)',
  ],
  'the helper contract': ['test/(integration|e2e|vectors/checkers)/helper-.*', 'test/vectors/run-vectors'],
  'the mock node': ['test/integration/mock-node-.*', 'test/e2e/conformance/capabilities'],
  subscribers: [
    'test/integration/(events-contract|provisioner-events|client|slipway-events|webhook-delivery)',
    'test/e2e/client',
    'test/package/client-loaders',
  ],
  'the trial site and the two containers': ['test/containers/(compose|trial-manual|inventory|site)'],
};

export const coreTopics: readonly string[] = Object.keys(patterns);

/** Returns the topic of a core test file, or undefined for any other path. */
export function coreTopicOf(path: string): string | undefined {
  const matches = (pattern: string) => new RegExp(`^${pattern}\\.test\\.ts$`).test(path);
  return coreTopics.find((topic) => patterns[topic]?.some(matches));
}

/** These files use the most of PostgreSQL: its connections, the stores' SQL, dumps, standbys and crashes. */
export const mainClusterTests: readonly string[] = [
  'backup',
  'connection',
  'database',
  'disruptions',
  'event-log',
  'keyed-store',
  'node-records',
  'ownership-store',
].map((name) => `test/cluster/${name}.test.ts`);
