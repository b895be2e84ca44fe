// The page of one node: the answer of `slipway why`, its record, and the timeline of each recent run.

import type { JSX } from 'preact';
import type { NodeDetails } from '../../protocol.js';
import { apiUrl, useResource } from '../api.js';
import { actionLabels, type OnAction } from '../components/action-dialog.js';
import { Card, Empty, Facts, Labels, Pending, StateBadge } from '../components/basics.js';
import { Run } from '../components/run-timeline.js';
import { href } from '../route.js';
import { asSentence } from '../text.js';

export function NodePage({
  identity,
  onAction,
}: {
  readonly identity: string;
  readonly onAction: OnAction;
}): JSX.Element {
  const { data: node, error } = useResource<NodeDetails>(apiUrl('node', { id: identity }));
  return (
    <>
      <div class="title">
        <h1>
          <a href={href('nodes')}>Nodes</a> <span class="muted">/</span> {node?.identity ?? identity}
        </h1>
        {node?.state && <StateBadge state={node.state} />}
        {node !== undefined && (
          <div class="buttons">
            <a class="button" href={href('events', { host: node.identity })}>
              View events
            </a>
            {onAction !== undefined &&
              node.actions.map((action) => (
                <button
                  key={action}
                  type="button"
                  class={action === 'retry' ? 'button primary' : 'button'}
                  onClick={() => onAction({ action, identity: node.identity })}
                >
                  {actionLabels[action]}
                </button>
              ))}
          </div>
        )}
      </div>
      {node === undefined ? (
        <div class="card">
          {error?.status === 404 ? (
            <Empty icon="search" title="Node not found">
              {asSentence(error.message)}
            </Empty>
          ) : (
            <Pending what="this node" error={error?.message} />
          )}
        </div>
      ) : (
        <>
          <Why node={node} />
          <div class="columns uneven top-aligned">
            <Card title="Runs" aside={<span class="muted">Newest first</span>}>
              {node.runs.length === 0 && <Empty icon="server" title="No runs in the event log" />}
              {node.runs.map((run, index) => (
                <Run key={run.id} run={run} isNewest={index === 0} />
              ))}
            </Card>
            <div class="stack">
              <Card title="Details">
                <Facts facts={node.facts} />
              </Card>
              {node.labels.length > 0 && (
                <Card title="Labels">
                  <div class="card-body">
                    <Labels labels={node.labels} />
                  </div>
                </Card>
              )}
            </div>
          </div>
        </>
      )}
    </>
  );
}

function Why({ node }: { readonly node: NodeDetails }): JSX.Element {
  const { headline, summary, activationFailure, waits, advice, state } = node;
  return (
    <section class="card why" aria-label="Explanation" data-state={state?.key}>
      <h2>{headline}</h2>
      {summary !== '' && <p class="muted">{summary}</p>}
      {activationFailure !== null && (
        <div class="reason">
          <strong class="toned bad">{activationFailure.summary}</strong>
          {activationFailure.output.length > 0 && <pre>{activationFailure.output.join('\n')}</pre>}
        </div>
      )}
      {waits.map(({ heading, details }, index) => (
        <div key={index} class="reason">
          <strong>{heading}</strong>
          {details.map((detail) => (
            <p key={detail}>{detail}</p>
          ))}
        </div>
      ))}
      {advice !== '' && <p class="reason">{advice}</p>}
    </section>
  );
}
