// Converts what needs an operator for the page. Each item links to its remedy.

import type { GetStatusResponse } from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { assessmentNotes } from '../../presentation/describe/assessment.ts';
import { attentionOf, gapsOf, type Lists } from '../../presentation/status/attention.ts';
import { listed } from '../../presentation/status/extras.ts';
import type { Entry } from '../../presentation/status/services.ts';
import { capitalise, sentence } from '../../presentation/text/sentence.ts';
import type { View } from '../../presentation/text/view.ts';
import type { Banner, Overview } from '../protocol.ts';
import { findingTone } from './tones.ts';

export interface Sources extends Lists {
  readonly status: GetStatusResponse;
  /** Why the node totals could not be refreshed. */
  readonly totalsError?: string | undefined;
}

export function attentionView(
  sources: Sources,
  view: View,
): Pick<Overview, 'banners' | 'attention' | 'gaps'> {
  const { entries } = attentionOf(sources.status, sources, view);
  const gaps = [...gapsOf(sources), ...(sources.totalsError === undefined ? [] : [sources.totalsError])];
  const notes = [...gaps.map((gap) => `incomplete: ${gap}`), ...assessmentNotes(listed(sources.health))];
  return {
    banners: entries.filter(({ topic }) => topic === 'SERVICE').map(bannerOf),
    attention: entries.filter(({ code }) => code !== 'PAUSED').map(bannerOf),
    gaps: [...new Set(notes)].map((note) => sentence(capitalise(note))),
  };
}

function bannerOf(entry: Entry): Banner {
  const { code, title, details, output = [], advice, isSevere } = entry;
  const link = linkOf(entry);
  return {
    title,
    text: details.join('\n'),
    output,
    advice,
    tone: findingTone({ code, severity: isSevere ? 'CRITICAL' : 'WARNING' }),
    ...(link && { link }),
  };
}

/** The header has the button that ends a pause. */
function linkOf({ topic, code, reason }: Entry): Banner['link'] {
  // The filter by reason applies only to provisioning.
  const query = { finding: code, ...(code === 'PROVISIONING_FAILED' && reason && { reason }) };
  if (topic === 'NODES') return { label: 'View nodes', page: 'nodes', query };
  if (topic === 'ROLLOUT' || topic === 'CHANGE')
    return { label: 'View change', page: 'change', query: { id: code } };
  if (topic === 'MACHINES' || ['ENROLMENT_CLOSED', 'NODES_UNKNOWN'].includes(code))
    return { label: 'Review', page: 'identities' };
  return code === 'PAUSED' ? undefined : { label: 'How to fix it', page: 'services' };
}
