// Tests the findings whose advice differs on a site that publishes its profiles.

import { defineCases, sharedScene } from '../support/e2e/findings/suite.js';

/** These cases need the whole site, and reopen it with other commands than a site with files does. */
const afterRestore = ['RENEWAL_WAITING', 'TARGET_UNCHECKED', 'NOT_SEEN_SINCE_RESTORE'];

// The cases run in turn, because "apply" would also update the nodes of concurrent ones.
defineCases(
  sharedScene({ isPublishing: true }),
  ({ code, isExclusive }) => !isExclusive || afterRestore.includes(code),
);
