// The steps that scripted scenarios share.

import { expect } from 'vitest';
import type { ListedChange } from '../../../../services/provisioner/updates/changes/change-history.ts';
import type { ApplyOptions } from './admin.ts';
import { firstRevision, type Revision } from './content.ts';
import type { Scene } from './scene.ts';

export function only(name: string): ApplyOptions {
  return { filter: { selection: { match: name }, names: [name] } };
}

/** Edits the current revision, and returns the ID of the change. */
export async function apply(
  scene: Scene,
  edit: Partial<Revision>,
  options: ApplyOptions = {},
): Promise<string> {
  const change = await scene.admin.apply(
    { ...firstRevision, ...scene.ledger.current?.revision, ...edit },
    options,
  );
  return typeof change === 'string' ? expect.fail(`the change was refused: ${change}`) : change.id;
}

export async function applyAndSettle(
  scene: Scene,
  edit: Partial<Revision>,
  options: ApplyOptions = {},
): Promise<string> {
  const id = await apply(scene, edit, options);
  await scene.settle();
  return id;
}

export async function listed(scene: Scene, id: string): Promise<ListedChange> {
  return (await scene.admin.history()).changes.find((each) => each.id === id) ?? expect.fail();
}

export function configsOf({ ledger }: Scene): (string | undefined)[] {
  return [...ledger.disks.keys()].map((identity) => ledger.onDisk(identity).config);
}
