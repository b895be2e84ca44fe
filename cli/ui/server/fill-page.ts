// Joins the pages of a list whose filter can leave a page short or empty.

/** Fetches pages until they have `wanted` rows, or `maxPages` are read. Returns the rows, and the token that continues the list. */
export async function fillPage<Row>(
  { wanted, maxPages }: { readonly wanted: number; readonly maxPages: number },
  firstToken: string,
  fetch: (pageToken: string) => Promise<{ readonly rows: readonly Row[]; readonly next: string }>,
): Promise<{ readonly rows: Row[]; readonly next: string }> {
  const rows: Row[] = [];
  let next = firstToken;
  for (let pages = 0; pages < maxPages; pages += 1) {
    const page = await fetch(next);
    rows.push(...page.rows);
    next = page.next;
    if (next === '' || rows.length >= wanted) break;
  }
  return { rows, next };
}
