// The plan page: what an update would change on each node, and the button that starts its rollout.

import type { JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { Overview, PlanGroup, PlanView } from '../../protocol.ts';
import { apiUrl, useResource } from '../api.ts';
import { Badge, Empty, NodeLink, Pending } from '../components/basics.tsx';
import { NodeFilters } from '../components/node-filters.tsx';
import { type OnAction, planPrompt } from '../prompts.tsx';
import { href } from '../route.ts';
import { count, formatNumber } from '../text.ts';

interface PlanPageProps {
  readonly query: URLSearchParams;
  readonly overview: Overview | undefined;
  readonly onAction: OnAction;
}

const newRun = () => String(Math.random());

export function PlanPage({ query, overview, onAction }: PlanPageProps): JSX.Element {
  const [run, setRun] = useState(newRun);
  const url = apiUrl('plan', new URLSearchParams([...query, ['run', run]]));
  // Polling a finished plan would start it again after the server has dropped it.
  const [finished, setFinished] = useState('');
  const { data, error, loading } = useResource<PlanView>(url, finished !== url);
  const plan = !loading && data?.state === 'done' ? data : undefined;
  const hasEnded = plan !== undefined || error !== undefined;
  useEffect(() => setFinished(hasEnded ? url : ''), [hasEnded, url]);
  return (
    <>
      <div class="title">
        <h1>
          <a href={href('changes')}>Changes</a> <span class="muted">/</span> Plan
        </h1>
        <div class="buttons">
          <button type="button" class="button" disabled={!hasEnded} onClick={() => setRun(newRun())}>
            Plan again
          </button>
          {onAction && plan && plan.selected > 0 && plan.obstacle === '' && (
            <button
              type="button"
              class={plan.warning === '' ? 'button primary' : 'button'}
              onClick={() => onAction(planPrompt(plan.id, plan.operation, plan.selected))}
            >
              Roll out to {count(plan.selected, 'node')}
            </button>
          )}
        </div>
      </div>
      <NodeFilters page="plan" query={query} overview={overview} />
      {plan === undefined ? (
        <div class="card">
          <Pending
            what={
              !loading && data?.state === 'running'
                ? `the plan: ${count(data.planned, 'node')} so far`
                : 'the plan'
            }
            error={error?.message}
          />
        </div>
      ) : (
        <>
          {plan.obstacle !== '' && <p class="banner bad">{plan.obstacle}</p>}
          {plan.warning !== '' && <p class="banner warning">{plan.warning}</p>}
          <section
            class="card"
            aria-label="Summary"
            hidden={plan.obstacle !== '' && plan.totals.length === 0}
          >
            <p class="card-head muted">{plan.summary}</p>
            <div class="totals">
              {plan.totals.map(({ text, tone, count }) => (
                <div key={text} class={tone}>
                  <span>
                    <span class="dot" />
                    {text}
                  </span>{' '}
                  <b>{formatNumber(count)}</b>
                </div>
              ))}
            </div>
          </section>
          {plan.groups.length === 0 && plan.obstacle === '' && (
            <div class="card">
              <Empty icon="check" title="Nothing would change" />
            </div>
          )}
          {plan.groups.map((group, index) => (
            <Group key={index} group={group} />
          ))}
          {plan.moreGroups > 0 && (
            <p class="muted">
              {count(plan.moreGroups, 'more group')}. Narrow the plan with a filter to see them.
            </p>
          )}
        </>
      )}
    </>
  );
}

function Group({ group }: { readonly group: PlanGroup }): JSX.Element {
  const { result, identities, profiles, paths, morePaths, messages } = group;
  const moreNodes = group.count - identities.length;
  return (
    <div class="card plan-group">
      <div class="card-head">
        <h2>
          {count(group.count, 'node')} <Badge {...result} />
        </h2>
        {profiles.length > 0 && <span class="muted">Profile {profiles.join(', ')}</span>}
      </div>
      <ul class="card-body changes">
        {paths.map(({ change, path }) => (
          <li key={change.text + path}>
            <span class={`toned ${change.tone}`}>{change.text}</span> <code>{path}</code>
          </li>
        ))}
        {morePaths > 0 && <li class="muted">and {count(morePaths, 'more path')}</li>}
        {messages.map((message) => (
          <li key={message}>{message}</li>
        ))}
      </ul>
      <ul class="names">
        {identities.map((identity) => (
          <li key={identity}>
            <NodeLink identity={identity} />
          </li>
        ))}
        {moreNodes > 0 && <li class="muted">and {formatNumber(moreNodes)} more</li>}
      </ul>
    </div>
  );
}
