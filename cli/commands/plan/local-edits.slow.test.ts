import { expect, test, vi } from 'vitest';

vi.mock('../../../services/provisioner/offline/profiles.ts', () => {
  throw new Error('the profile compiler was loaded');
});

test('the command starts without the profile compiler', async () => {
  await expect(import('./command.ts')).resolves.toHaveProperty('definePlan');
});
