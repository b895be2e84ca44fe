import { Metadata, status } from '@grpc/grpc-js';
import { expect, test, vi } from 'vitest';
import {
  type ListSecretsResponse,
  SecretServiceService,
} from '../../../shared/gen/slipway/provisioner/v1/secrets.ts';
import { maxStoredSecretBytes } from '../../../shared/model/secret-name.ts';
import { silentLogger } from '../../../shared/telemetry/logger.ts';
import { Secret } from '../../../shared/trust/secret.ts';
import { SecretStore } from '../content/profiles/secrets/secret-store.ts';
import { MemoryKeyedStore } from '../state/store/local/memory-keyed-store.ts';
import { StoreError } from '../state/store/log-store.ts';
import { callLocally, type LocalMethod } from './cluster/local-method.ts';
import { secretService } from './secret-service.ts';

function call(commands: object | undefined, name: keyof typeof SecretServiceService, request: object) {
  const { implementation } = secretService(commands as never, silentLogger());
  const method = { definition: SecretServiceService[name], handler: implementation[name] } as LocalMethod;
  const carrier = {
    metadata: new Metadata(),
    getHost: () => 'localhost',
    getPath: () => name,
    getPeer: () => '192.0.2.7:4000',
    getDeadline: () => Number.POSITIVE_INFINITY,
    getAuthContext: () => ({}),
    once: () => {},
  };
  return callLocally(method, request, carrier);
}

test.for([
  ['a final line break', Buffer.from('pä ss\n')],
  ['CRLF and a byte order mark', Buffer.from('\ufeffpä ss\r\n\r\n')],
  ['UTF-16', Buffer.from('\ufeffpä ss\r\n', 'utf16le')],
] as const)('reads a value with %s like a file', async ([, value]) => {
  const set = vi.fn();
  await call({ set }, 'setSecret', { name: 'pw', node: 'DB-1', value });
  const [target, secret] = set.mock.calls[0] ?? [];
  expect([target, secret.reveal()]).toEqual([{ name: 'pw', node: 'db-1' }, 'pä ss']);
});

test.for([
  ['value', { value: Buffer.from(' \n') }],
  ['value', { value: Buffer.from('hunter2\x1b') }],
  ['value', { value: Buffer.from('hunter2\xff', 'latin1') }],
  ['value', { value: Buffer.from('$ANSIBLE_VAULT;hunter2') }],
  ['value', { value: Buffer.alloc(maxStoredSecretBytes + 1, 'hunter2') }],
  ['name', { name: 'pw/db-1' }],
  ['name', { name: 'pw=hunter2' }],
  ['node', { node: '' }],
] as const)('refuses an invalid %s without quoting it (%#)', async ([field, given]) => {
  const set = vi.fn();
  const request = { name: 'pw', value: Buffer.from('hunter2'), ...given };
  const error = await call({ set }, 'setSecret', request).catch((each) => each);
  expect(error).toMatchObject({ code: status.INVALID_ARGUMENT, violations: [{ field }] });
  expect(JSON.stringify([error, String(error)])).not.toContain('hunter2');
  expect(set).not.toHaveBeenCalled();
});

test('the largest value fits the store', async () => {
  const store = new SecretStore(new MemoryKeyedStore(), new Secret('k'.repeat(32)), () => 'log');
  const set = (target: never, value: Secret, by: string) => store.set(target, value, { by, at: 0 });
  const request = { name: 'n'.repeat(253), value: Buffer.alloc(maxStoredSecretBytes, '"') };
  await call({ set }, 'setSecret', request);
  expect(Object((await store.read()).secret(request.name)).reveal()).toHaveLength(maxStoredSecretBytes);
});

test('pages through names that are prefixes of each other', async () => {
  const names = ['a', 'a-b', 'a.b', 'ab', 'b'];
  const list = async () => names.map((name) => ({ name, nodes: 0, profiles: [] }));
  const listed: string[] = [];
  let pageToken = '';
  do {
    const page = (await call({ list }, 'listSecrets', {
      name: '',
      pageSize: 2,
      pageToken,
    })) as ListSecretsResponse;
    listed.push(...page.secrets.map(({ name }) => name));
    pageToken = page.nextPageToken;
  } while (pageToken !== '' && listed.length < 10);
  expect(listed).toEqual(names);
});

test('reports a site that does not publish, and a store that fails', async () => {
  const request = { name: 'pw', all: false, force: false };
  await expect(call(undefined, 'deleteSecret', request)).rejects.toMatchObject({ reason: 'PUBLISHING_OFF' });
  const failing = { delete: () => Promise.reject(new StoreError('down')) };
  await expect(call(failing, 'deleteSecret', request)).rejects.toMatchObject({ reason: 'STORE_UNAVAILABLE' });
});
