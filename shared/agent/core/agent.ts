// The agent for one boot of a node: admits each call, executes it and persists the result in the node's
// store.

import { join } from 'node:path';
import { raceAbort } from '../../async/clock.ts';
import type { RunId } from '../../model/identity.ts';
import type { WithServiceProblems } from '../../model/installation.ts';
import { signChallenge } from '../../trust/challenge.ts';
import { newX25519Pair, type X25519Pair } from '../../trust/key-transfer.ts';
import { credentialFilesOf, hostKeyNameOf } from '../state/credential-files.ts';
import { keyFilesOf } from '../state/key-files.ts';
import { certificateName, csrFile, csrKeyFile, serverTokenFile, sslFolder } from '../state/layout.ts';
import {
  findRun,
  type NodeState,
  type RunRecord,
  withdrawConfiguration,
  withStage,
} from '../state/node-state.ts';
import { Admission } from './admission.ts';
import type { AgentOptions } from './agent-options.ts';
import type { Call, Caller, StopRpc } from './call.ts';
import { CertificateKeys, type PublicKeys, type WantedKeys } from './certificate-keys.ts';
import type { Configuration } from './configuration.ts';
import { ConfigurationCommitter } from './configuration-committer.ts';
import type { Inventory } from './inventory.ts';
import { digestOfFacts, digestWithSettings } from './inventory.ts';
import { type CommitGuard, MutationLock } from './mutation-lock.ts';
import { type CsrSubject, newEd25519Key } from './own-keys.ts';
import { AgentStoppedError, UnsupportedError } from './refusal.ts';
import type { Release } from './release.ts';
import type { AgentInfo, Csr, SignedPublicKey, TokenAndKey } from './replies.ts';
import { Upgrader } from './upgrader.ts';

/**
 * The delay before the agent stops after Shutdown, Reprovision or an upgrade, so that the reply can be sent.
 */
const stopDelayMs = 100;

/** The calls that an agent serves. A decorator can implement it to alter their results. */
export type ServedAgent = Omit<Agent, 'stop'>;

export class Agent {
  readonly #options: AgentOptions;
  readonly #admission: Admission;
  readonly #mutations: MutationLock;
  readonly #committer: ConfigurationCommitter;
  readonly #upgrader: Upgrader;
  readonly #certificateKeys: CertificateKeys;
  /** The version that this boot runs. */
  readonly #version: string;
  /** The key pair from the most recent GetJwt. */
  #ecdhKeyPair: X25519Pair | undefined;

  constructor(options: AgentOptions) {
    this.#options = options;
    this.#admission = new Admission(options, options.store.state);
    const admission = this.#admission;
    this.#mutations = new MutationLock({
      admission,
      requestContext: () => ({
        platform: options.platform,
        enablesProvisioning: this.#committer.enablesProvisioning,
      }),
      ...options,
    });
    const certificateKeys = new CertificateKeys(options);
    this.#certificateKeys = certificateKeys;
    this.#committer = new ConfigurationCommitter({
      admission,
      mutations: this.#mutations,
      certificateKeys,
      ...options,
    });
    this.#upgrader = new Upgrader({
      admission,
      save: this.#mutations.save.bind(this.#mutations),
      stopDelayMs,
      ...options,
    });
    this.#version = options.store.state.release ?? options.version;
  }

  /**
   * Describes the node. Requires no authentication.
   *
   * @throws AgentStoppedError
   */
  identify(): AgentInfo {
    if (this.#admission.closed) throw new AgentStoppedError();
    const { identity, bootId, challenge, provisioning, token, enrolment, platform } = this.#options;
    return {
      identity,
      bootId,
      challenge,
      version: this.#version,
      provisioning: provisioning && this.#admission.pending === undefined,
      hasToken: token !== undefined || enrolment?.current !== undefined,
      nodeKey: enrolment?.proof,
      upgradable: platform.upgrade !== undefined,
      management: platform.management,
      updateRunId: provisioning ? undefined : this.#options.store.state.configuration?.updateRunId,
    };
  }

  /**
   * Returns the provisioning token and a new ECDH public key, which replaces the previous one. The
   * provisioner uses that key to encrypt a private key for the node.
   *
   * @throws RefusedError, AgentStoppedError, UnsupportedError
   */
  async getJwt(call: Call): Promise<TokenAndKey> {
    this.#admission.admit('GetJwt', call.caller);
    const { token, enrolment } = this.#options;
    if (token === undefined && enrolment?.current === undefined) {
      await this.#mutations.persistLockHolder();
      throw new UnsupportedError('the node has no provisioning token');
    }
    return await this.#mutations.run({ rpc: 'GetJwt' }, call, async (_runId, guard) => {
      await this.#mutations.persistLockHolder();
      guard();
      this.#ecdhKeyPair = newX25519Pair();
      return { token, ecdhPublic: this.#ecdhKeyPair.publicKey };
    });
  }

  /**
   * Generates a new ed25519 key. First removes the server token and withdraws a committed configuration,
   * because both belong to the previous key. An update only keeps the key in memory.
   *
   * @param nonce 32 bytes
   * @throws RefusedError, AgentStoppedError; the signal's reason if the caller cancels before anything has
   *   changed; file system errors, which leave the key unchanged
   */
  generateEd25519Key(call: Call, nonce: Uint8Array): Promise<SignedPublicKey> {
    return this.#mutations.run({ rpc: 'GenerateEd25519Key', nonce }, call, async (runId, guard) => {
      const { identity, platform, store } = this.#options;
      const { privateKey, publicKey, seedHex } = newEd25519Key();
      const keys = { seed: seedHex };
      if (call.caller.update) this.#committer.keepKeys(runId, keys, guard);
      else await store.replaceKeys(keyFilesOf(keys), [serverTokenFile], this.#markKeyed(runId), guard);
      return {
        publicKey,
        signature: signChallenge({ identity, runId, nonce }, privateKey),
        directory: platform.configDirectory,
      };
    });
  }

  /** Generates an RSA key and a certificate signing request. Otherwise like {@link generateEd25519Key}. */
  generateCsr(call: Call, subject: CsrSubject): Promise<Csr> {
    return this.#mutations.run({ rpc: 'GenerateCsr', subject }, call, async (runId, guard) => {
      const { platform, store, newCsr } = this.#options;
      const { privateKeyPem, ...csr } = await newCsr(subject, call.signal);
      const keys = { csrKeyPem: privateKeyPem, csrPem: csr.csrPem };
      const obsoletePaths = [`${sslFolder}/${certificateName}`, csrFile, csrKeyFile];
      if (call.caller.update) this.#committer.keepKeys(runId, keys, guard);
      else await store.replaceKeys(keyFilesOf(keys), obsoletePaths, this.#markKeyed(runId), guard);
      return { ...csr, sslDirectory: join(platform.configDirectory, sslFolder) };
    });
  }

  /** Returns the keys to certify. @throws RefusedError, AgentStoppedError */
  prepareCertificates(call: Call, wanted: WantedKeys): Promise<PublicKeys> {
    return this.#mutations.run({ rpc: 'PrepareCertificates' }, call, async (runId, guard) => {
      await this.#mutations.persistLockHolder();
      guard();
      // A renewal certifies the key that sshd already uses, even if the machine has gained a better one.
      const renewed = call.caller.update === 'renewal' ? this.#options.store.state.configuration : undefined;
      const ssh = credentialFilesOf(renewed).find(({ kind }) => kind === 'SSH_HOST_CERTIFICATE');
      const sshKeyName = ssh && hostKeyNameOf(ssh);
      return await this.#certificateKeys.prepare(runId, { ...wanted, sshKeyName }, call.signal);
    });
  }

  /** @throws RefusedError, AgentStoppedError */
  async getInventory(call: Call): Promise<Inventory> {
    await this.#mutations.admitRead('GetInventory', call);
    const { platform, enrolment, installation, isRenewalDue } = this.#options;
    const facts = await platform.readFacts();
    const [fileRules, upgradable] = [platform.fileRules(), platform.upgrade !== undefined];
    return {
      version: this.#version,
      upgradable,
      fileRules,
      ...facts,
      factsDigest:
        enrolment &&
        digestWithSettings(digestOfFacts(facts.factsJson), fileRules, upgradable, platform.management),
      installation: await installation?.read(),
      renewalDue: installation && isRenewalDue?.(),
    };
  }

  /**
   * Admits a call to download an agent release. The download outlasts the boot, so the agent's owner runs it.
   *
   * @throws RefusedError, AgentStoppedError
   */
  admitDownload(call: Call): Promise<void> {
    return this.#mutations.admitRead('DownloadRelease', call);
  }

  /**
   * Admits a call for withheld hook output, and changes nothing. Only a managed node serves it, because its site can run
   * any command on it anyway.
   *
   * @throws RefusedError, AgentStoppedError, UnsupportedError
   */
  admitHookOutput(caller: Caller): void {
    this.#admission.admit('GetHookOutput', caller);
    if (this.#options.platform.management === undefined)
      throw new UnsupportedError('the node is not managed');
  }

  /**
   * @param runId the run to look up, as the caller sent it
   * @returns the run's record, or undefined if the node has none
   * @throws RefusedError, AgentStoppedError
   */
  async getRunStatus(call: Call, runId: string): Promise<RunRecord | undefined> {
    await this.#mutations.admitRead('GetRunStatus', call);
    return findRun(this.#options.store.state, runId.toLowerCase());
  }

  /** The node's services that may not be in the state that its files describe. Show them only to an admitted caller. */
  get serviceProblems(): WithServiceProblems['serviceProblems'] {
    return this.#options.platform.unstoppedServices?.();
  }

  /**
   * Installs a release and restarts in provisioning mode. First withdraws a committed configuration. A retry
   * from the same run joins the upgrade in progress.
   *
   * @throws RefusedError, AgentStoppedError, UnsupportedError, UpgradeError; the signal's reason if the
   *   caller cancels (an accepted upgrade continues); file system errors, which leave the release unchanged
   */
  async updateRelease(call: Call, release: Release): Promise<void> {
    const { upgrade } = this.#options.platform;
    if (upgrade === undefined) {
      await this.#mutations.admitRead('UpdateRelease', call);
      throw new UnsupportedError('this node does not support upgrades');
    }
    const { done } = await this.#mutations.run({ rpc: 'UpdateRelease', release }, call, (runId, guard) =>
      this.#upgrader.accept(runId, release, guard, upgrade),
    );
    await raceAbort(done, call.signal);
  }

  /**
   * Commits a configuration. If the same content is already committed, only reassigns it to the caller's run.
   *
   * @returns the hex digest of the committed configuration
   * @throws RefusedError, AgentStoppedError; the signal's reason if the caller cancels before the commit
   */
  async configure(call: Call, configuration: Configuration): Promise<string> {
    // The admission refuses an inspection.
    const update = call.caller.update === 'inspection' ? undefined : call.caller.update;
    await this.#mutations.run({ rpc: 'Configure', configuration, update }, call, (runId, guard) =>
      update === undefined
        ? this.#committer.commit(runId, configuration, this.#ecdhKeyPair, guard)
        : this.#committer.commitUpdate(runId, update, configuration, this.#ecdhKeyPair, guard),
    );
    return configuration.digest;
  }

  /**
   * Schedules a restart at a random time within the splay.
   *
   * @returns the milliseconds until the restart
   * @throws RefusedError, AgentStoppedError; the signal's reason if the caller cancels before the restart is
   *   accepted
   */
  restart(call: Call, splayMs: number): Promise<number> {
    return this.#mutations.run({ rpc: 'Restart', splayMs }, call, (runId, guard) => {
      const record = (state: NodeState, now: number) => withStage(state, runId, 'RESTARTING', now);
      return this.#acceptStop('Restart', runId, this.#options.random() * splayMs, record, guard);
    });
  }

  /** Schedules a permanent stop. Otherwise like {@link restart}. */
  shutdown(call: Call): Promise<number> {
    return this.#mutations.run({ rpc: 'Shutdown' }, call, (runId, guard) => {
      const record = (state: NodeState, now: number) => withStage(state, runId, 'STOPPING', now);
      return this.#acceptStop('Shutdown', runId, stopDelayMs, record, guard);
    });
  }

  /** Schedules a restart into provisioning mode. Otherwise like {@link restart}. */
  reprovision(call: Call): Promise<number> {
    return this.#mutations.run({ rpc: 'Reprovision' }, call, (runId, guard) => {
      const record = (state: NodeState, now: number) =>
        withdrawConfiguration(withStage(state, runId, 'RESTARTING', now));
      return this.#acceptStop('Reprovision', runId, stopDelayMs, record, guard);
    });
  }

  /** Rejects further calls, waits for the running mutation to finish, and closes the store. */
  async stop(): Promise<void> {
    this.#admission.closed = true;
    await this.#mutations.runAfterPending(async () => {
      await this.#upgrader.stop();
      await this.#options.store.close();
    });
  }

  async #acceptStop(
    rpc: StopRpc,
    runId: RunId,
    delayMs: number,
    record: (state: NodeState, now: number) => NodeState,
    guard: CommitGuard,
  ): Promise<number> {
    const { clock, onStopAccepted } = this.#options;
    if (this.#admission.pending === undefined) {
      await this.#mutations.save((state) => record(state, clock.now()), guard);
      this.#admission.pending = { rpc, runId, at: clock.monotonic() + delayMs };
      onStopAccepted(this.#admission.pending);
    }
    return Math.max(0, this.#admission.pending.at - clock.monotonic());
  }

  #markKeyed(runId: RunId): (state: NodeState) => NodeState {
    return (state) =>
      this.#admission.siteLock.applyTo(withStage(state, runId, 'KEYED', this.#options.clock.now()));
  }
}
