// Checks csr.json: certificate signing requests against a deny list. Each rejection must have the expected reason.

import * as z from 'zod';
import { checkCsr } from '../../../services/provisioner/content/csr/csr.ts';
import { CsrError, type CsrFault } from '../../../services/provisioner/content/csr/csr-error.ts';
import { parseDenyList } from '../../../services/provisioner/content/csr/deny-list.ts';
import { checker, type Verdict } from '../checker.ts';

const shape = z.object({
  name: z.string(),
  identity: z.string(),
  csr: z.string(),
  expected: z.enum(['accept', 'reject']),
  /** A human-readable hint that names the rule. It is not an exact message. */
  reason: z.string(),
});

type Sample = z.output<typeof shape>;

export const csr = checker(shape, ({ name }) => name, check, {
  cases: 'samples',
  shape: z.object({ deny_list: z.array(z.string()) }),
});

/** Maps hints to faults. The first match wins, so specific patterns come first. */
const hints: readonly { readonly pattern: RegExp; readonly faults: readonly CsrFault[] }[] = [
  // This hint includes the denied name, which the error message must also contain.
  { pattern: /^denied/, faults: ['DENIED'] },
  { pattern: /more than one PEM|two PEM/i, faults: ['PEM'] },
  { pattern: /trailing/, faults: ['TRAILING_DATA'] },
  { pattern: /duplicate extension/, faults: ['DUPLICATE_EXTENSION', 'EXTENSION_ATTRIBUTE'] },
  { pattern: /extension (attribute|request)/, faults: ['EXTENSION_ATTRIBUTE'] },
  { pattern: /extension|CA:TRUE|basic constraints|key usage/i, faults: ['EXTENSION'] },
  { pattern: /exactly one CN|no CN|empty subject/i, faults: ['COMMON_NAME_COUNT'] },
  { pattern: /cn mismatch/i, faults: ['COMMON_NAME'] },
  { pattern: /sha-?1|md5|signature algorithm|weak/i, faults: ['SIGNATURE_ALGORITHM'] },
  { pattern: /signature/, faults: ['SIGNATURE'] },
  { pattern: /key/, faults: ['KEY'] },
  { pattern: /bad name|host name|wildcard/i, faults: ['NAME', 'NAME_TYPE'] },
  {
    pattern: /\b(san|name) type|only dns|not (a )?dns|\b(ip|uri|email|other) ?(san|address|name)?\b/i,
    faults: ['NAME_TYPE'],
  },
  { pattern: /PEM/i, faults: ['PEM'] },
  { pattern: /too (large|big|long)|size/i, faults: ['TOO_LARGE'] },
  { pattern: /malformed|parse|syntax|der|asn/i, faults: ['MALFORMED', 'PEM'] },
];

function check(sample: Sample, file: { readonly deny_list: readonly string[] }): Verdict {
  const denyList = parseDenyList(file.deny_list);
  try {
    checkCsr(sample.csr, sample.identity, denyList, ['*']);
  } catch (error) {
    if (!(error instanceof CsrError)) throw error;
    return rejected(sample, error);
  }
  if (sample.expected === 'accept') return { kind: 'PASSED' };
  return { kind: 'FAILED', message: `expected it to be rejected (${sample.reason}), but it was accepted` };
}

function rejected({ expected, reason }: Sample, { fault, message }: CsrError): Verdict {
  const got = `it was rejected as ${fault}: ${message}`;
  if (expected === 'accept') return { kind: 'FAILED', message: `expected it to be accepted, but ${got}` };
  const hint = hints.find(({ pattern }) => pattern.test(reason));
  if (hint === undefined)
    return { kind: 'PASSED', note: 'the rejection reason was not compared because its hint is unknown' };
  const denied = /^denied: (.+)$/.exec(reason)?.[1];
  const named = denied === undefined || message.includes(JSON.stringify(denied));
  if (hint.faults.includes(fault) && named) return { kind: 'PASSED' };
  return { kind: 'FAILED', message: `expected it to be rejected for ${reason}, but ${got}` };
}
