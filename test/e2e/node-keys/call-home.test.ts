import { describe } from 'vitest';
import { nameScenarios } from '../../support/e2e/node-keys/name-scenarios.ts';
import { sharedScene } from '../../support/e2e/node-keys/shared-scene.ts';
import { migrationScenarios, outageScenarios } from '../../support/e2e/node-keys/site-scenarios.ts';
import { embeddedStore } from './embedded-store.ts';

const scene = sharedScene('call-home', 'off', async () => embeddedStore);

describe('a site that turns node keys on', () => migrationScenarios(scene));
describe('a name', { concurrent: true }, () => nameScenarios(scene));
describe('a site with node keys', () => outageScenarios(scene));
