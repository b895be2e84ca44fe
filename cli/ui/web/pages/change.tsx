// The page of one change, which need not have a rollout.

import type { JSX } from 'preact';
import type { ChangeDetails } from '../../protocol.js';
import { apiUrl, useResource } from '../api.js';
import { Pending } from '../components/basics.js';
import { ChangeCard } from '../components/change.js';
import { href } from '../route.js';

export function ChangePage({ id }: { readonly id: string }): JSX.Element {
  const { data: change, error } = useResource<ChangeDetails>(apiUrl('change', { id }));
  return (
    <>
      <div class="title">
        <h1>
          <a href={href('rollouts')}>Rollouts</a> <span class="muted">/</span> Change
        </h1>
      </div>
      {change === undefined ? (
        <div class="card">
          <Pending what="this change" error={error?.message} />
        </div>
      ) : (
        <ChangeCard change={change} links={change.links} />
      )}
    </>
  );
}
