// The route decides which machine a call reaches, so these scenarios run with dialled nodes too.

import { describe } from 'vitest';
import { nameScenarios } from '../../support/e2e/node-keys/name-scenarios.ts';
import { sharedScene } from '../../support/e2e/node-keys/shared-scene.ts';
import { embeddedStore } from './embedded-store.ts';

const scene = sharedScene('dialled', 'optional', async () => embeddedStore);

describe('a name', { concurrent: true }, () => nameScenarios(scene));
