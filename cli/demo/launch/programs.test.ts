import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { projectRoot } from '../../files/project-root.ts';
import { nodeOptions, type ServiceName, serviceEnvironment } from './programs.ts';

test.each<ServiceName>(['discovery', 'provisioner', 'mock-node'])(
  'launches %s with the same options as its container',
  (service) => {
    const dockerfile = readFileSync(join(projectRoot(), 'Dockerfile'), 'utf8');
    const command = ['node', ...nodeOptions(service), `dist/services/${service}/main.js`];
    const words = command.map((word) => JSON.stringify(word)).join(', ');
    const variables = Object.entries(serviceEnvironment(service)).map(
      ([name, value]) => `ENV ${name}=${value}\n`,
    );
    for (const text of [`ENTRYPOINT [${words}]`, ...variables]) expect(dockerfile).toContain(text);
  },
);
