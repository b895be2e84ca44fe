// A fake of discovery's node registry that records reports and returns a scripted reply.

import type { Registry, Report } from '../../../shared/agent/reports/report.ts';

type Answer = (report: Report, signal: AbortSignal) => number | Promise<number>;

export class FakeRegistry implements Registry {
  readonly reports: Report[] = [];
  /** Returns the milliseconds until the next report, or throws. */
  answer: Answer = () => 10_000;

  async report(report: Report, signal: AbortSignal): Promise<number> {
    this.reports.push(report);
    return await this.answer(report, signal);
  }

  get types(): Report['type'][] {
    return this.reports.map(({ type }) => type);
  }

  get last(): Report {
    const report = this.reports.at(-1);
    if (report === undefined) throw new Error('nothing was reported');
    return report;
  }
}
