import { expect, test } from 'vitest';
import { systemClock } from '../../../shared/async/clock.js';
import { MemoryKeyedStore } from '../store/local/memory-keyed-store.js';
import { CaApproval } from './ca-approval.js';

test('an approval reaches other members, and applies only while its CA is loaded', async () => {
  const store = new MemoryKeyedStore();
  const memberWith = async (node: string) => {
    const authorities = async () => ({ TLS_CERTIFICATE: node, SSH_HOST_CERTIFICATE: 'ssh' });
    const approval = new CaApproval({ store, issuer: { authorities }, clock: systemClock });
    await approval.start();
    approval.close();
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
