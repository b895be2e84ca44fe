// The ordered checks that an agent applies to a call. The admission checks run first. A caller that passes
// them acquires the site lock, even if the argument checks then refuse its request.

import { parseIdentity, parseRunId } from '../../model/identity.ts';
import { checkConfiguration, checkNonce, checkSplay, checkSubject } from './arguments.ts';
import type { Arguments, Caller, LockHolder, PendingStop, Rpc } from './call.ts';
import type { Platform } from './platform.ts';
import type { Refusal, Violation } from './refusal.ts';
import { checkRelease } from './release.ts';

/** The node state that the admission checks read. */
export interface AdmissionContext {
  readonly identity: string;
  readonly bootId: string;
  readonly provisioning: boolean;
  /** False if the node accepts any caller, because it has no secret and is not enrolled. */
  readonly authenticatesCallers: boolean;
  readonly hasNodeKey?: boolean;
  /** The site that has bound the node's name to its key. */
  readonly boundSite?: string | undefined;
  acceptsProof(caller: Caller): boolean;
  readonly pending: PendingStop | undefined;
  readonly lockHolder: LockHolder | undefined;
  /** The most recent lock holder from the caller's site, even if another site has locked the node since. */
  readonly lastHolderOfSite: LockHolder | undefined;
  /** Monotonic milliseconds. */
  readonly now: number;
}

/** The node state that the argument checks read. */
export interface RequestContext {
  readonly platform: Pick<Platform, 'resolveSslDir' | 'management'>;
  /** True if a restart now would bring the node up in provisioning mode. */
  readonly enablesProvisioning: boolean;
}

type AdmissionCheck = (rpc: Rpc, caller: Caller, node: AdmissionContext) => Refusal | undefined;
type ArgumentCheck = (call: Arguments, node: RequestContext) => Refusal | undefined;

const admissionChecks: readonly AdmissionCheck[] = [
  checkIdentity,
  checkBoot,
  checkProof,
  checkMode,
  checkPendingStop,
  checkLock,
  checkFence,
  checkCaller,
];

const argumentChecks: readonly ArgumentCheck[] = [checkArguments, checkRestartLeavesProvisioning];

/** How long a site keeps the lock after its last call. */
const lockTtlMs = 120_000;

/** Returns the first reason to refuse the caller, or undefined if the caller is admitted. */
export function checkAdmission(rpc: Rpc, caller: Caller, node: AdmissionContext): Refusal | undefined {
  return firstRefusal(admissionChecks, (check) => check(rpc, caller, node));
}

/** Returns the first reason to refuse an admitted caller's request, or undefined if there is none. */
export function checkRequest(call: Arguments, node: RequestContext): Refusal | undefined {
  return firstRefusal(argumentChecks, (check) => check(call, node));
}

function firstRefusal<Check>(
  checks: readonly Check[],
  run: (check: Check) => Refusal | undefined,
): Refusal | undefined {
  for (const check of checks) {
    const refusal = run(check);
    if (refusal !== undefined) return refusal;
  }
  return undefined;
}

function checkIdentity(_rpc: Rpc, caller: Caller, node: AdmissionContext): Refusal | undefined {
  return parseIdentity(caller.identity) === node.identity ? undefined : { reason: 'IDENTITY_MISMATCH' };
}

function checkBoot(_rpc: Rpc, caller: Caller, node: AdmissionContext): Refusal | undefined {
  return caller.boot.toLowerCase() === node.bootId ? undefined : { reason: 'REBOOTED' };
}

function checkProof(_rpc: Rpc, caller: Caller, node: AdmissionContext): Refusal | undefined {
  return node.acceptsProof(caller) ? undefined : { reason: 'PROOF_INVALID' };
}

function checkMode(rpc: Rpc, caller: Caller, node: AdmissionContext): Refusal | undefined {
  if (rpc === 'GetHookOutput') {
    // A node whose first activation has failed is in provisioning mode again.
    const isServed = caller.update === 'inspection' && node.boundSite === caller.site;
    return isServed ? undefined : { reason: 'NOT_PROVISIONING' };
  }
  if (caller.update !== undefined) {
    if (node.provisioning) return { reason: 'PROVISIONING' };
    const isAllowed = caller.update === 'inspection' ? rpc === 'GetInventory' : rpc !== 'UpdateRelease';
    const isServed = node.boundSite === caller.site && isAllowed;
    return isServed ? undefined : { reason: 'NOT_PROVISIONING' };
  }
  switch (rpc) {
    case 'GetRunStatus':
      return undefined;
    case 'Restart':
    case 'Shutdown':
      return node.provisioning || node.authenticatesCallers ? undefined : { reason: 'NOT_PROVISIONING' };
    case 'Reprovision':
      return node.provisioning ? { reason: 'PROVISIONING' } : undefined;
    case 'GetJwt':
      // A node that was configured before it had a node key needs its token to be adopted.
      if (node.provisioning || (node.hasNodeKey && caller.enrolment !== undefined)) return undefined;
      return { reason: 'NOT_PROVISIONING' };
    case 'GenerateEd25519Key':
    case 'GetInventory':
    case 'PrepareCertificates':
    case 'DownloadRelease':
    case 'GenerateCsr':
    case 'UpdateRelease':
    case 'Configure':
      return node.provisioning ? undefined : { reason: 'NOT_PROVISIONING' };
  }
}

function checkPendingStop(rpc: Rpc, caller: Caller, { pending }: AdmissionContext): Refusal | undefined {
  if (pending === undefined || rpc === 'GetRunStatus') return undefined;
  if (rpc === pending.rpc && parseRunId(caller.run) === pending.runId) return undefined;
  return { reason: 'STOPPING' };
}

function checkLock(_rpc: Rpc, caller: Caller, { lockHolder, now }: AdmissionContext): Refusal | undefined {
  if (lockHolder === undefined || lockHolder.site === caller.site) return undefined;
  const remainingMs = lockHolder.lastCallAt + lockTtlMs - now;
  return remainingMs > 0 ? { reason: 'LOCKED', site: lockHolder.site, retryAfterMs: remainingMs } : undefined;
}

function checkFence(
  _rpc: Rpc,
  caller: Caller,
  { lastHolderOfSite: holder, now }: AdmissionContext,
): Refusal | undefined {
  if (holder === undefined || caller.fence === undefined) return undefined;
  if (caller.fence > holder.fence) return undefined;
  if (caller.fence === holder.fence && parseRunId(caller.run) === holder.runId) return undefined;
  return { reason: 'STALE_FENCE', fence: holder.fence, idleMs: now - holder.lastCallAt };
}

/** A caller cannot acquire the site lock without a site, a run ID and a fence. */
function checkCaller(_rpc: Rpc, caller: Caller): Refusal | undefined {
  const violations: Violation[] = [];
  if (caller.site === '') violations.push({ field: 'slipway-site', description: 'is missing' });
  if (parseRunId(caller.run) === undefined) {
    violations.push({ field: 'slipway-run', description: 'is missing or not a UUID' });
  }
  if (caller.fence === undefined) {
    violations.push({ field: 'slipway-fence', description: 'is missing or not a decimal int64' });
  }
  return violations.length === 0 ? undefined : { reason: 'ARGUMENT_INVALID', violations };
}

function checkArguments(call: Arguments, node: RequestContext): Refusal | undefined {
  const violations = findViolations(call, node);
  return violations.length === 0 ? undefined : { reason: 'ARGUMENT_INVALID', violations };
}

function findViolations(call: Arguments, { platform }: RequestContext): Violation[] {
  switch (call.rpc) {
    case 'GenerateEd25519Key':
      return checkNonce(call.nonce);
    case 'GenerateCsr':
      return checkSubject(call.subject);
    case 'UpdateRelease':
      return checkRelease(call.release);
    case 'Configure':
      return checkConfiguration(call.configuration, platform, call.update === 'renewal');
    case 'Restart':
      return checkSplay(call.splayMs);
    case 'PrepareCertificates':
    case 'GetJwt':
    case 'Shutdown':
    case 'Reprovision':
      return [];
  }
}

function checkRestartLeavesProvisioning(call: Arguments, node: RequestContext): Refusal | undefined {
  return call.rpc === 'Restart' && node.enablesProvisioning ? { reason: 'PROVISIONING_ENABLED' } : undefined;
}
