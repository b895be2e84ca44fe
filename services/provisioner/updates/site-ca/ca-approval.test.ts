import { expect, test } from 'vitest';
import { systemClock } from '../../../../shared/async/clock.ts';
import { MemoryKeyedStore } from '../../state/store/local/memory-keyed-store.ts';
import { CaApproval } from './ca-approval.ts';

test('an approval reaches other members, and applies only while its CA is loaded', async () => {
  const store = new MemoryKeyedStore();
  const memberWith = async (node: string) => {
    const authorities = async () => ({ TLS_CERTIFICATE: node, SSH_HOST_CERTIFICATE: 'ssh' });
    const approval = new CaApproval({
      store,
      issuer: { authorities },
      clock: systemClock,
      signal: new AbortController().signal,
    });
    await approval.poll();
    return approval;
  };
  const first = await memberWith('new');
  expect(first.current).toEqual({});
  await first.approve({ TLS_CERTIFICATE: 'new' }, []);
  await first.approve({ SSH_HOST_CERTIFICATE: 'ssh' }, []);
  expect(await first.approve({ TLS_CERTIFICATE: 'new' }, [])).toBe(false);
  expect(Object.keys((await memberWith('new')).current)).toHaveLength(2);
  expect(Object.keys((await memberWith('wrong')).current)).toEqual(['SSH_HOST_CERTIFICATE']);
});

test.each([
  ['repairs an older store', 'copied', 1, 'copied'],
  ['does not apply to another CA', 'wrong', 1, 'stored'],
  ['of a member with old files does not undo a later approval', 'copied', 3, 'stored'],
])("the site's copy %s", async (_name, loaded, storedAt, expected) => {
  const approvalOf = (authority: string, since: number) => ({
    TLS_CERTIFICATE: { authority, since },
    sshTrusted: [],
  });
  const store = new MemoryKeyedStore();
  await store.put('site', 'approved-cas', approvalOf('stored', storedAt), { ifVersion: null });
  const approval = new CaApproval({
    store,
    issuer: { authorities: async () => ({ TLS_CERTIFICATE: loaded }) },
    readCopies: () => [approvalOf('copied', 2)],
    clock: systemClock,
    signal: new AbortController().signal,
  });
  await approval.poll();
  expect((await store.get('site', 'approved-cas'))?.value).toMatchObject({
    TLS_CERTIFICATE: { authority: expected },
  });
  expect('TLS_CERTIFICATE' in approval.current).toBe(loaded === expected);
});
