// Connects to the provisioner's token service, which older releases lack.

import { TokenServiceService } from '../../shared/gen/slipway/provisioner/v1/tokens.js';
import type { Connection } from './connect.js';
import { newerService } from './newer-service.js';

export type TokenConnection = Connection<typeof TokenServiceService>;

/** Calls `use` with a connection, and then closes it. */
export const withTokens = newerService(TokenServiceService, 'issue, list or revoke tokens');
