// Decides whether the running services are ready for the next step in a rotation of the site CA. It does no I/O.
//
// One provisioner reports for the other members and the discovery instances. Each service must have the latest CA
// statement, and:
// - before the switch, it must trust the new site CA;
// - before the drop, it must no longer present a certificate from the old one, as a server or as a client;
// - before the end, it must no longer trust the old one.
//
// A member that is down causes only a warning. Any other service without a report delays the step, unless the operator
// passes --skip-unreachable.

import {
  type ServiceAuthorities,
  ServiceReportState,
} from '../../../shared/gen/slipway/provisioner/v1/authorities.ts';
import type { Step } from '../../site/ca/rotation.ts';

export interface Expectation {
  /** The last step that was written to the site's directory. */
  readonly step: Step;
  /** The key hashes of the two CAs. */
  readonly oldCa: string;
  readonly newCa: string;
  /** The number of the site's last CA statement. */
  readonly caStatement: number;
  readonly skipUnreachable: boolean;
}

export interface ServiceCheck {
  /** The reasons to wait. */
  readonly problems: string[];
  /** The services that could not be checked completely, and do not delay the step. */
  readonly unchecked: string[];
}

export function checkServices(services: readonly ServiceAuthorities[], expected: Expectation): ServiceCheck {
  const check: ServiceCheck = { problems: [], unchecked: [] };
  for (const service of services) {
    const name = nameOf(service);
    const lag = lagOf(service, expected);
    const gap = gapOf(service);
    const maySkip = service.state === ServiceReportState.DOWN || expected.skipUnreachable;
    if (lag !== undefined) check.problems.push(`${name} ${lag}`);
    else if (gap !== undefined && !maySkip)
      check.problems.push(`${name} ${gap}. Start it with the current files, or pass --skip-unreachable`);
    else if (gap !== undefined) check.unchecked.push(`${name} ${gap}`);
  }
  return check;
}

/** Describes how a service is known to be behind the site's files. Unrelated CAs do not matter. */
function lagOf(
  { state, issuers, trusted, caStatement }: ServiceAuthorities,
  expected: Expectation,
): string | undefined {
  const { step, oldCa, newCa } = expected;
  if (step !== 'add' && issuers.includes(oldCa)) return 'still presents a certificate from the old site CA';
  if (state !== ServiceReportState.REPORTED) return undefined;
  if (!trusted.includes(newCa)) return 'does not trust the new site CA yet';
  if (step === 'drop' && trusted.includes(oldCa)) return 'still trusts the old site CA';
  if (caStatement !== undefined && caStatement < expected.caStatement)
    return `has not loaded CA statement ${expected.caStatement}`;
  return undefined;
}

/** Describes why a service's report is incomplete. */
function gapOf({ state, error }: ServiceAuthorities): string | undefined {
  switch (state) {
    case ServiceReportState.REPORTED:
      return undefined;
    case ServiceReportState.DOWN:
      return 'is down';
    case ServiceReportState.UNREACHABLE:
      return `cannot be reached: ${error}`;
    default:
      return 'has not reported its CAs';
  }
}

function nameOf({ name, seenBy }: ServiceAuthorities): string {
  return seenBy.length === 0 ? name : `${name} (seen by ${seenBy.join(', ')})`;
}
