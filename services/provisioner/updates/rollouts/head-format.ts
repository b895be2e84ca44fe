// Converts a rollout to its stored head and back. A plain head is the rollout itself, and grows with the selection. A
// compact head does not. It is used above 200,000 nodes, or if the plain head exceeds the limit on a value.

import { hash } from 'node:crypto';
import { deflateRawSync, inflateRawSync } from 'node:zlib';
import { LRUCache } from 'lru-cache';
import * as z from 'zod';
import { maxValueBytes } from '../../state/store/keyed-rows.ts';
import { type Rollout, rolloutSchema } from './rollout.ts';

/** The positions of nodes whose absence began or ended. */
export const absencePageSchema = z.array(z.number());

const compactSchema = rolloutSchema.omit({ absent: true, returned: true }).extend({
  /** The differences between the `returned` positions: 32-bit little-endian numbers, deflated, in base64. */
  returnedGaps: z.string(),
  /** A node is absent if it occurs an odd number of times in the `pages`, which are named by digest, and in `recent`. */
  absences: z.object({ pages: z.array(z.string()), recent: absencePageSchema }),
});

export const headSchema = z.union([rolloutSchema, compactSchema]);

type StoredHead = z.infer<typeof headSchema>;
type Absences = z.infer<typeof compactSchema>['absences'];

export interface Head {
  readonly rollout: Rollout;
  /** Set if the head is compact. */
  readonly absences?: Absences;
}

export interface AbsencePages {
  read(key: string): Promise<readonly number[]>;
  /** Does nothing if the page exists. */
  write(key: string, positions: readonly number[]): Promise<unknown>;
}

const maxPlainNodes = 200_000;
const absencesPerPage = 1_000;

/** Methods reject with the store's error. */
export class HeadFormat {
  readonly #pages: AbsencePages;
  /** By rollout: the bitmap of the stored pages. */
  readonly #bitmaps = new LRUCache<string, { readonly pages: string; readonly bits: Buffer }>({ max: 16 });

  constructor(pages: AbsencePages) {
    this.#pages = pages;
  }

  async decode(stored: StoredHead): Promise<Head> {
    if (!('absences' in stored)) return { rollout: stored };
    const { returnedGaps, absences, ...rest } = stored;
    const rollout: Rollout = { ...rest, returned: unpack(returnedGaps) };
    // The pages of a hidden rollout may already be deleted.
    if (rollout.state === 'HIDDEN' || absences.pages.length + absences.recent.length === 0)
      return { rollout, absences };
    const bits = Buffer.from(await this.#bitmapOf(rollout, absences.pages));
    toggle(bits, absences.recent);
    return { rollout: { ...rollout, absent: bits.toString('base64') }, absences };
  }

  /** Stores the pages that the new head refers to, and returns that head. */
  async encode(rollout: Rollout, previous?: Head): Promise<StoredHead> {
    const logged = previous?.absences;
    if (logged === undefined && fitsPlainHead(rollout)) return rollout;
    const { absent, returned, ...rest } = rollout;
    const changed = changedPositions(logged === undefined ? '' : previous?.rollout.absent, absent);
    const pages = [...(logged?.pages ?? [])];
    const recent = [...(logged?.recent ?? []), ...changed];
    while (recent.length >= absencesPerPage) {
      const page = recent.splice(0, absencesPerPage);
      const digest = hash('sha256', page.join(), 'base64url').slice(0, 12);
      await this.#pages.write(pageKey(rollout.id, digest), page);
      pages.push(digest);
    }
    return { ...rest, returnedGaps: pack(returned), absences: { pages, recent } };
  }

  async #bitmapOf({ id, nodes }: Rollout, pages: readonly string[]): Promise<Buffer> {
    const cached = this.#bitmaps.get(id);
    if (cached?.pages === pages.join()) return cached.bits;
    const bits = Buffer.alloc(Math.ceil(nodes / 8));
    for (const digest of pages) toggle(bits, await this.#pages.read(pageKey(id, digest)));
    this.#bitmaps.set(id, { pages: pages.join(), bits });
    return bits;
  }
}

function fitsPlainHead(rollout: Rollout): boolean {
  return rollout.nodes <= maxPlainNodes && Buffer.byteLength(JSON.stringify(rollout)) <= maxValueBytes;
}

function pageKey(id: string, digest: string): string {
  return `${id}/absences/${digest}`;
}

function toggle(bits: Buffer, positions: readonly number[]): void {
  for (const position of positions) bits[position >> 3] = (bits[position >> 3] ?? 0) ^ (1 << (position & 7));
}

/** Compares two bitmaps in base64, of which the first can be empty. */
function changedPositions(before = '', after = ''): number[] {
  if (before === after) return [];
  const bits = Buffer.from(after, 'base64');
  const old = Buffer.from(before, 'base64');
  const positions: number[] = [];
  for (let index = 0; index < bits.length; index++) {
    const changed = (bits[index] ?? 0) ^ (old[index] ?? 0);
    for (let bit = 0; changed >> bit > 0; bit++) if ((changed >> bit) & 1) positions.push(index * 8 + bit);
  }
  return positions;
}

function pack(positions: readonly number[]): string {
  const gaps = new DataView(new ArrayBuffer(4 * positions.length));
  let previous = 0;
  positions.forEach((position, index) => {
    gaps.setInt32(4 * index, position - previous, true);
    previous = position;
  });
  return deflateRawSync(gaps, { level: 1 }).toString('base64');
}

function unpack(text: string): number[] {
  const gaps = inflateRawSync(Buffer.from(text, 'base64'));
  const positions: number[] = [];
  let position = 0;
  for (let offset = 0; offset < gaps.length; offset += 4) {
    position += gaps.readInt32LE(offset);
    positions.push(position);
  }
  return positions;
}
