// The agent cannot import the services' settings, so this test compares its list of secrets with their schemas.

import { expect, test } from 'vitest';
import * as z from 'zod';
import { agentSchema } from '../../services/agent/config.ts';
import { hookEnvironment } from '../../services/agent/platform/hook-environment.ts';
import { discoverySchema } from '../../services/discovery/config.ts';
import { provisionerSchema } from '../../services/provisioner/config.ts';
import { variableOf } from '../../shared/config/environment.ts';
import { coreOf, settingsOf } from '../../shared/config/schema.ts';

/** These settings are plain text in the schema, but an argument or a URL can include a password. */
const unmarkedSecrets = ['helper', 'upgrades_repository'];

function canHoldSecret(field: z.core.$ZodType): boolean {
  const schema = coreOf(field);
  const { format, secretKeys } = z.globalRegistry.get(schema) ?? {};
  if (format === 'secret' || format === 'shell' || secretKeys !== undefined) return true;
  if (schema instanceof z.ZodArray) return canHoldSecret(schema.element);
  if (schema instanceof z.ZodRecord) return canHoldSecret(schema.valueType);
  if (schema instanceof z.ZodUnion) return schema.options.some(canHoldSecret);
  return schema instanceof z.ZodObject && Object.values(schema.shape).some(canHoldSecret);
}

test("hooks inherit every program's settings, except those that can hold a secret", () => {
  const settings = [agentSchema, discoverySchema, provisionerSchema].flatMap((schema) => settingsOf(schema));
  const env = hookEnvironment(Object.fromEntries(settings.map(({ path }) => [variableOf(path), 'value'])));
  const withheld = settings.filter(({ path }) => env[variableOf(path)] === undefined);
  const secrets = settings.filter(
    ({ path, schema }) => unmarkedSecrets.includes(path) || canHoldSecret(schema),
  );
  expect(withheld.map(({ path }) => path)).toEqual(secrets.map(({ path }) => path));
});
