// The list of rollouts, and the page that follows one.

import type { JSX } from 'preact';
import type { RolloutDetails, RolloutListItem, RolloutResultRow } from '../../protocol.js';
import { apiUrl, useResource } from '../api.js';
import { Badge, Card, Empty, Facts, NodeLink, Pending } from '../components/basics.js';
import { ChangeCard } from '../components/change.js';
import { RolloutBar, RolloutList } from '../components/rollout-progress.js';
import { type OnAction, steerPrompt } from '../prompts.js';
import { href } from '../route.js';
import { formatNumber } from '../text.js';

export function RolloutsPage({ canPlan }: { readonly canPlan: boolean }): JSX.Element {
  const { data, error } = useResource<readonly RolloutListItem[]>(apiUrl('rollouts'));
  return (
    <>
      <div class="title">
        <h1>Rollouts</h1>
        {canPlan && (
          <div class="buttons">
            <a class="button primary" href={href('plan')}>
              Plan changes
            </a>
          </div>
        )}
      </div>
      <div class="card headless">
        {data === undefined && <Pending what="rollouts" error={error?.message} />}
        {data?.length === 0 && (
          <Empty icon="server" title="No rollouts yet">
            A rollout updates, reprovisions or restarts a few nodes at a time, and stops if they fail.
          </Empty>
        )}
        <RolloutList items={data ?? []} />
      </div>
    </>
  );
}

export function RolloutPage({
  id,
  onAction,
}: {
  readonly id: string;
  readonly onAction: OnAction;
}): JSX.Element {
  const { data: rollout, error } = useResource<RolloutDetails>(apiUrl('rollout', { id }));
  const next = rollout?.next;
  return (
    <>
      <div class="title">
        <h1>
          <a href={href('rollouts')}>Rollouts</a> <span class="muted">/</span> {rollout?.title ?? 'Rollout'}
        </h1>
        {rollout && <Badge {...rollout.state} />}
        {onAction && (
          <div class="buttons">
            {next === 'plan' && (
              <a class="button primary" href={href('plan')}>
                Plan again
              </a>
            )}
            {(next === 'stop' || next === 'cancel' || next === 'resume') && (
              <button
                type="button"
                class={next === 'resume' ? 'button primary' : 'button'}
                onClick={() => onAction(steerPrompt(next, id))}
              >
                {steerPrompt(next, id).label}
              </button>
            )}
          </div>
        )}
      </div>
      {rollout === undefined ? (
        <div class="card">
          <Pending what="this rollout" error={error?.message} />
        </div>
      ) : (
        <>
          {rollout.notice !== '' && <p class={`banner ${rollout.state.tone}`}>{rollout.notice}</p>}
          <section class="card fleet" aria-label="Progress">
            <div class="fleet-head">
              <p>
                <span class="percent">{rollout.headline}</span> {rollout.totals}
              </p>
              <p class="muted">{rollout.waiting}</p>
            </div>
            <RolloutBar rollout={rollout} />
          </section>
          <div class="columns uneven top-aligned">
            <div class="stack">
              {rollout.failures.length > 0 && (
                <Card
                  title="Failures"
                  aside={
                    rollout.moreFailures > 0 && (
                      <span class="muted">{formatNumber(rollout.moreFailures)} more</span>
                    )
                  }
                >
                  <Results rows={rollout.failures} />
                </Card>
              )}
              {rollout.absent.length > 0 && (
                <Card
                  title="Absent nodes"
                  aside={
                    rollout.moreAbsent > 0 && (
                      <span class="muted">{formatNumber(rollout.moreAbsent)} more</span>
                    )
                  }
                >
                  <p class="card-body">{rollout.absentNote}</p>
                  <Results rows={rollout.absent} />
                </Card>
              )}
              {(rollout.latest.length > 0 || rollout.failures.length === 0) && (
                <Card title="Latest results" aside={<span class="muted">Newest first</span>}>
                  {rollout.latest.length === 0 && <Empty icon="server" title="No node has finished" />}
                  <Results rows={rollout.latest} />
                </Card>
              )}
            </div>
            <div class="stack">
              {rollout.change && (
                <ChangeCard
                  change={rollout.change}
                  links={rollout.change.links.filter(({ page }) => page !== 'rollout')}
                />
              )}
              <Card title="Details">
                <Facts facts={rollout.facts} />
              </Card>
            </div>
          </div>
        </>
      )}
    </>
  );
}

function Results({ rows }: { readonly rows: readonly RolloutResultRow[] }): JSX.Element {
  return (
    <ul class="items">
      {rows.map(({ identity, result, detail, output }) => (
        <li key={identity}>
          <div class="item-head">
            <NodeLink identity={identity} />
            <Badge {...result} />
          </div>
          {result.tone !== 'good' && detail !== '' && <p class="muted">{detail}</p>}
          {output.length > 0 && <pre class="output">{output.join('\n')}</pre>}
        </li>
      ))}
    </ul>
  );
}
