// The list of changes, with the rollouts that no change has started.

import type { JSX } from 'preact';
import type { ChangeRow } from '../../protocol.ts';
import { apiUrl, useResource } from '../api.ts';
import { Empty, Pending } from '../components/basics.tsx';
import { ChangeList } from '../components/change.tsx';
import { href } from '../route.ts';

export function ChangesPage({ canPlan }: { readonly canPlan: boolean }): JSX.Element {
  const { data, error } = useResource<readonly ChangeRow[]>(apiUrl('changes'));
  return (
    <>
      <div class="title">
        <h1>Changes</h1>
        {canPlan && (
          <div class="buttons">
            <a class="button primary" href={href('plan')}>
              Plan changes
            </a>
          </div>
        )}
      </div>
      <div class="card headless">
        {data === undefined && <Pending what="changes" error={error?.message} />}
        {data?.length === 0 && (
          <Empty icon="server" title="No changes yet">
            This page lists applied changes, and the updates, reprovisions and restarts of several nodes.
          </Empty>
        )}
        <ChangeList changes={data ?? []} />
      </div>
    </>
  );
}
