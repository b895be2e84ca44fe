// A time-series chart of the overview's samples.

import type { JSX } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import UPlot from 'uplot';
import type { Sample } from '../../protocol.ts';
import { formatNumber } from '../text.ts';
import type { Theme } from '../theme.ts';
import { Card } from './basics.tsx';

export interface Series {
  readonly key: Exclude<keyof Sample, 'time'>;
  readonly label: string;
  /** The node state whose colour the series uses. */
  readonly state: string;
}

interface ChartProps {
  readonly title: string;
  /** Must not change between renders. */
  readonly series: readonly Series[];
  readonly samples: readonly Sample[];
  readonly theme: Theme;
}

const height = 168;
const minPeriodSeconds = 60;
const wholeSteps = [1, 10, 100, 1000, 10_000, 100_000].flatMap((power) => [power, 2 * power, 5 * power]);
/** In seconds. uPlot's own steps jump from one minute to five, which can leave a narrow chart with one label. */
const timeSteps = [10, 15, 20, 30, 60, 120, 180, 300, 600];
const minuteClock = new Intl.DateTimeFormat('en-GB', { timeStyle: 'short' });
const clock = new Intl.DateTimeFormat('en-GB', { timeStyle: 'medium' });
const compact = new Intl.NumberFormat('en', { notation: 'compact' });

export function Chart({ title, series, samples, theme }: ChartProps): JSX.Element {
  const container = useRef<HTMLDivElement>(null);
  const [plot, setPlot] = useState<UPlot>();
  const [hovered, setHovered] = useState<number>();

  useEffect(() => {
    const element = container.current;
    if (element === null) return;
    const created = new UPlot(
      plotOptions(element, series, setHovered),
      [[], ...series.map(() => [])],
      element,
    );
    const observer = new ResizeObserver(() => created.setSize({ width: element.clientWidth, height }));
    observer.observe(element);
    setPlot(created);
    return () => {
      observer.disconnect();
      created.destroy();
    };
  }, [series, theme]);
  useEffect(() => {
    const times = samples.map(({ time }) => time / 1000);
    plot?.setData([times, ...series.map(({ key }) => samples.map((sample) => sample[key]))]);
  }, [plot, series, samples]);

  const shown = samples.at(hovered ?? -1);
  const legend = (
    <div class="legend">
      {hovered !== undefined && shown !== undefined && <span>{clock.format(shown.time)}</span>}
      {series.map(({ key, label, state }) => {
        const value = shown?.[key] ?? null;
        return (
          <span key={key} data-state={state}>
            <span class="dot" />
            {label} <b>{value === null ? '–' : formatNumber(value)}</b>
          </span>
        );
      })}
    </div>
  );
  return (
    <Card title={title} aside={legend}>
      <div ref={container} class="chart" role="img" aria-label={`${title} over time`} />
    </Card>
  );
}

function plotOptions(
  element: HTMLElement,
  series: readonly Series[],
  onHover: (index: number | undefined) => void,
): UPlot.Options {
  const styles = getComputedStyle(element);
  const colour = (name: string) => styles.getPropertyValue(`--${name}`).trim();
  const axis = { stroke: colour('muted'), font: `11px ${styles.fontFamily}`, ticks: { show: false } };
  return {
    width: element.clientWidth,
    height,
    padding: [8, 24, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false } },
    hooks: { setCursor: [({ cursor }) => onHover(cursor.idx ?? undefined)] },
    scales: {
      x: { range: (_, min, max) => [Math.min(min, max - minPeriodSeconds), max] },
      y: { range: (_, __, max) => [0, Math.max(max * 1.1, 1)] },
    },
    axes: [
      {
        ...axis,
        size: 26,
        space: 64,
        incrs: timeSteps,
        grid: { show: false },
        values: (_, ticks, _axis, _space, step) =>
          ticks.map((seconds) => (step < 60 ? clock : minuteClock).format(seconds * 1000)),
      },
      {
        ...axis,
        size: 42,
        incrs: wholeSteps,
        grid: { stroke: colour('line'), width: 1 },
        values: (_, ticks) => ticks.map((value) => compact.format(value)),
      },
    ],
    series: [
      {},
      ...series.map(({ state }) => ({
        stroke: colour(state),
        // The colours are six-digit hex values, so two more digits set the opacity.
        fill: `${colour(state)}22`,
        width: 2,
        points: { show: false },
      })),
    ],
  };
}
