// Describes an incomplete assessment in a view.

import { counted } from '../../../shared/text.ts';

/** Returns one note if the response is incomplete, and otherwise none. */
export function assessmentNotes(
  response: { readonly unassessed?: number | undefined } | undefined,
): string[] {
  if (!response?.unassessed) return [];
  return [`incomplete: the provisioner has yet to check ${counted(response.unassessed, 'node')}`];
}
