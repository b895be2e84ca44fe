import { expect, test, vi } from 'vitest';

vi.mock('../../../services/provisioner/offline/profiles.js', () => {
  throw new Error('the profile compiler was loaded');
});

test('the command starts without the profile compiler', async () => {
  await expect(import('./command.js')).resolves.toHaveProperty('definePlan');
});
