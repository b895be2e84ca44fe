import { expect, test } from 'vitest';
import { type ProvisionerConfig, provisionerSchema } from '../config.ts';
import { assessedSettings, settingEffects } from './assessed-settings.ts';
import type { Trust } from './trust.ts';

const minimal = {
  tls: { mode: 'insecure' },
  discovery: ['d:1'],
  profiles: '/profiles.yaml',
  features: { jwt: false },
};
const defaults: ProvisionerConfig = {
  ...provisionerSchema.parse(minimal),
  node_keys: 'off',
  empty_store: 'open',
  tokens: [],
};

function assessed(changes: object, trust: object = {}): string {
  return JSON.stringify(assessedSettings({ ...defaults, ...changes }, trust as Trust));
}

/** Yields a copy of `values` for each setting, in which only that setting differs. */
function* changeEach(
  effects: object,
  values: object,
): Generator<{ name: string; effect: string; changed: object }> {
  for (const [name, effect] of Object.entries(effects)) {
    if (typeof effect === 'string') {
      yield { name, effect, changed: { ...values, [name]: ['changed'] } };
      continue;
    }
    for (const inner of changeEach(effect, Reflect.get(values, name)))
      yield { ...inner, name: `${name}.${inner.name}`, changed: { ...values, [name]: inner.changed } };
  }
}

test('includes exactly the settings that have a direct effect', () => {
  const settings = [...changeEach(settingEffects, defaults)];
  const included = settings.filter(({ changed }) => assessed(changed) !== assessed({}));
  const direct = settings.filter(({ effect }) => effect === 'DIRECT');
  expect(included.map(({ name }) => name)).toEqual(direct.map(({ name }) => name));
});

test.each(['cert_deny_list', 'cert_allowed_names'])(
  'includes the entries of %s, but not their order',
  (name) => {
    const lists = [undefined, [], ['a'], ['b'], ['a', 'b']];
    expect(new Set(lists.map((list) => assessed({ [name]: list }))).size).toBe(lists.length);
    expect(assessed({ [name]: ['b', 'a'] })).toBe(assessed({ [name]: ['a', 'b'] }));
  },
);

test("includes the site's CA, and whether it uses TPMs", () => {
  const withCa = (caPem: string) => assessed({}, { tls: { files: { current: { caPem } } } });
  expect(withCa('old')).not.toBe(withCa('new'));
  expect(assessed({}, { tpms: {} })).not.toBe(assessed({}));
});
