// The page of one node: the answer of `slipway why`, its key and configuration, its runs, and operators' actions.

import type { JSX } from 'preact';
import type { NodeAction, NodeDetails } from '../../protocol.ts';
import { apiUrl, useResource } from '../api.ts';
import {
  Badge,
  Card,
  Empty,
  Facts,
  FactsCard,
  HealthBadge,
  Labels,
  Pending,
  StateBadge,
} from '../components/basics.tsx';
import { Run } from '../components/run-timeline.tsx';
import { nodePrompt, type OnAction } from '../prompts.tsx';
import { href } from '../route.ts';
import { asSentence } from '../text.ts';

const buttonClasses: Readonly<Record<NodeAction, string>> = {
  retry: 'button primary',
  update: 'button primary',
  reprovision: 'button',
  retire: 'button destructive',
  forget: 'button destructive',
};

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
        {node?.health && <HealthBadge health={node.health} />}
        {node?.health === null && node.state && <StateBadge state={node.state} />}
        {node !== undefined && (
          <div class="buttons">
            <a class="button" href={href('events', { host: node.identity })}>
              View events
            </a>
            {node.mayBePending && (
              <a class="button" href={href('identities', { search: node.identity })}>
                Review approval
              </a>
            )}
            {onAction !== undefined &&
              node.actions.map((action) => (
                <button
                  key={action}
                  type="button"
                  class={buttonClasses[action]}
                  onClick={() => onAction(nodePrompt(action, node.identity))}
                >
                  {nodePrompt(action, node.identity).label}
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
          <Details key={node.identity} node={node} />
          <div class="columns uneven top-aligned">
            <div class="stack">
              <Configuration node={node} />
              <Activity rows={node.activity} />
              <ReportedFacts facts={node.reported} />
            </div>
            <div class="stack">
              <FactsCard title="Machine" facts={node.facts} />
              <FactsCard title="Node key" facts={node.key} />
              <FactsCard title="Credentials" facts={node.credentials} />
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

function Why({ node: { health, explanation } }: { readonly node: NodeDetails }): JSX.Element | null {
  if (explanation === null) return null;
  const { verdict, summary, details, nextSteps, otherProblems } = explanation;
  return (
    <section class="card why" aria-label="Explanation" data-health={health?.key}>
      <h2>{verdict}</h2>
      <p>{summary}</p>
      {details.length > 0 && <pre class="output">{details.join('\n')}</pre>}
      {nextSteps.map((text) => (
        <p key={text}>{text}</p>
      ))}
      {otherProblems.map((text) => (
        <p key={text} class={health?.key === 'failing' ? 'toned bad' : 'toned warning'}>
          {text}
        </p>
      ))}
    </section>
  );
}

/** Starts open if there is no explanation. */
function Details({ node }: { readonly node: NodeDetails }): JSX.Element {
  return (
    <details class="node-details" open={node.explanation === null}>
      <summary>Details: findings, states and runs</summary>
      <div class="columns uneven top-aligned">
        <FactsCard title="Findings and states" facts={node.states} />
        <Card title="Runs" aside={<span class="muted">Newest first</span>}>
          {node.runs.length === 0 && <Empty icon="server" title="No runs in the event log" />}
          {node.runs.map((run, index) => (
            <Run key={run.id} run={run} isNewest={index === 0} />
          ))}
        </Card>
      </div>
    </details>
  );
}

function Configuration({ node }: { readonly node: NodeDetails }): JSX.Element {
  const { configuration, paths, deliveryNote } = node;
  return (
    <Card title="Configuration">
      <Facts facts={configuration}>
        {paths.length > 0 && (
          <div>
            <dt>Files</dt>
            <dd class="scrolling" tabIndex={paths.length > 10 ? 0 : undefined}>
              {paths.map((path) => (
                <p key={path}>
                  <code>{path}</code>
                </p>
              ))}
            </dd>
          </div>
        )}
      </Facts>
      {deliveryNote !== '' && <p class="card-body muted">{deliveryNote}</p>}
    </Card>
  );
}

function Activity({ rows }: { readonly rows: NodeDetails['activity'] }): JSX.Element {
  return (
    <Card
      title="Operator actions"
      aside={<span class="muted">{rows.length === 0 ? 'None among its recent events' : 'Newest first'}</span>}
    >
      <ul class="items">
        {rows.map(({ key, time, type, details }) => (
          <li key={key} class="activity">
            <Badge {...type} />
            <span>{details}</span>
            <span class="took">{time}</span>
          </li>
        ))}
      </ul>
    </Card>
  );
}

function ReportedFacts({ facts }: { readonly facts: NodeDetails['reported'] }): JSX.Element | null {
  if (facts.length === 0) return null;
  return (
    <Card title="Facts" aside={<span class="muted">Reported by the node</span>}>
      <dl class="facts reported scrolling" tabIndex={facts.length > 10 ? 0 : undefined}>
        {facts.map(([name, value], index) => (
          <div key={index}>
            <dt>{name}</dt>
            <dd>{value}</dd>
          </div>
        ))}
      </dl>
    </Card>
  );
}
