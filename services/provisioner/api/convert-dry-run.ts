// Converts the result of a helper dry run to its API form.

import { Outcome } from '../../../shared/gen/slipway/provisioner/v1/host.js';
import type {
  HelperFile,
  TestHelperResponse,
  HelperReply as WireReply,
} from '../../../shared/gen/slipway/provisioner/v1/provisioner.js';
import { toDuration } from '../../../shared/grpc/time.js';
import type { NodeDirectory, NodeFile } from '../../../shared/model/node-files.js';
import type { HelperReply } from '../model/helper.js';
import type { DryRun } from '../operator/dry-run/dry-run.js';

/** Reported if the helper has no exit code. */
const noExitCode = -1;

/** Builds the TestHelper response. It shows whether the helper returned a private key, but never the key. */
export function toTestHelperResponse(run: DryRun): TestHelperResponse {
  const { helperRun, reply } = run;
  return {
    outcome: Outcome[run.outcome],
    reason: run.reason,
    message: run.message,
    inputJson: run.inputJson,
    duration: toDuration(helperRun.durationMs),
    exitCode: helperRun.exitCode ?? noExitCode,
    stderr: helperRun.stderr,
    reply: reply && toReply(reply),
    serverClaimsJson: run.serverClaimsJson,
    currentVersion: run.currentVersion,
    warnings: [...run.warnings],
    ...(reply?.profile?.name && { profile: reply.profile.name }),
  };
}

function toReply(reply: HelperReply): WireReply {
  const { retryAfterMs, files, directories } = reply;
  return {
    defer: reply.defer,
    shutdown: reply.shutdown,
    msg: reply.msg,
    upgrade: reply.upgrade,
    configuration: Object.fromEntries(reply.configuration),
    actionPolicies: Object.fromEntries(reply.actionPolicies),
    opaPolicies: Object.fromEntries(reply.opaPolicies),
    hasKey: reply.key !== undefined,
    certificate: reply.certificate,
    ca: reply.ca,
    sslDir: reply.ssldir,
    retryAfter: retryAfterMs === undefined ? undefined : toDuration(retryAfterMs),
    ...(files.length > 0 && { files: { items: files.map(toHelperFile) } }),
    ...(directories.length > 0 && { directories: { items: directories.map(toHelperFile) } }),
    ...(reply.managed && { managedJson: JSON.stringify(reply.managed) }),
  };
}

function toHelperFile({ path, content, mode, owner, group }: NodeDirectory & Partial<NodeFile>): HelperFile {
  return { path, size: content?.length ?? 0, mode: mode?.toString(8).padStart(4, '0') ?? '', owner, group };
}
