// Tests the findings whose advice differs on a site that publishes its profiles.

import { defineCases, sharedScene } from '../support/e2e/findings/suite.ts';

/** These cases need the whole site, and have other advice than on a site with files. */
const afterRestore = ['RENEWAL_WAITING', 'CONTENT_UNKNOWN', 'TARGET_UNCHECKED', 'NOT_SEEN_SINCE_RESTORE'];

// The cases run in turn, because "apply" would also update the nodes of concurrent ones.
defineCases(
  sharedScene({ isPublishing: true }),
  ({ code, isExclusive }) => !isExclusive || afterRestore.includes(code),
);
