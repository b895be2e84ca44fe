// One run as a waterfall of its steps, with their durations, attempts and errors.

import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import type { RunTimeline } from '../../protocol.ts';
import { Badge } from './basics.tsx';

/** The newest run is expanded until the user decides otherwise. */
export function Run({
  run,
  isNewest,
}: {
  readonly run: RunTimeline;
  readonly isNewest: boolean;
}): JSX.Element {
  const [open, setOpen] = useState(isNewest);
  return (
    <details class="run" open={open} onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary>
        <Badge {...run.status} />
        <span class="muted">{run.started}</span>
        <span class="took">{run.duration}</span>
      </summary>
      <ol class="steps">
        {run.steps.map(({ name, tone, offset, width, duration, attempts, errors }) => (
          <li key={name} class={tone}>
            <span class="step-name">
              {name}
              {attempts > 1 && <span class="badge warning">{attempts} attempts</span>}
            </span>
            <span class="track">
              <span
                class="bar"
                style={{ left: `min(${offset * 100}%, 100% - 4px)`, width: `${width * 100}%` }}
              />
            </span>
            <span class="took">{duration}</span>
            {errors.map((error, index) => (
              <p key={index} class="step-error">
                {error}
              </p>
            ))}
          </li>
        ))}
      </ol>
      <div class="run-notes">
        {run.notes.map((note) => (
          <p key={note}>{note}</p>
        ))}
        <p class="muted">
          Run <code>{run.id}</code>
        </p>
      </div>
    </details>
  );
}
