// Injects faults into HELPER and CREDENTIALS, the two steps that do not call the node.

import { createPrivateKey, generateKeyPairSync } from 'node:crypto';
import { readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type LogLine, untilLine } from '../../support/e2e/json-log.ts';
import type { FaultName, FaultStep } from '../table.ts';
import { disrupt } from './disruptions.ts';
import { repeatKeyRequest } from './duplicate-request.ts';
import { Gate } from './gate.ts';
import { isRunFinished } from './node-history.ts';
import { Scenario, timeoutMs } from './scenario.ts';
import { intervalFor, type LocalFault, type Variant } from './variants.ts';

const steps = ['HELPER', 'CREDENTIALS'] as const satisfies readonly FaultStep[];

/** The key file that signs server tokens. */
class SigningFile {
  readonly #path: string;
  readonly #content: string;
  readonly #gate: Gate;

  constructor({ stack }: Scenario) {
    this.#path = stack.trust?.signingKey ?? '';
    this.#content = readFileSync(this.#path, 'utf8');
    this.#gate = new Gate(join(stack.directory, 'signing.gate'));
  }

  /** Makes reads of the file block. */
  hang(): void {
    this.#gate.replace(this.#path);
  }

  untilHeld(): Promise<void> {
    return this.#gate.untilHeld();
  }

  remove(): void {
    rmSync(this.#path);
  }

  /** Writes a key that parses but cannot sign, because one of its primes is even. */
  corrupt(): void {
    const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
    const prime = Buffer.from(privateKey.export({ format: 'jwk' }).p ?? '', 'base64url');
    // Node.js checks the primes of a JWK, but not those in DER.
    const der = privateKey.export({ format: 'der', type: 'pkcs8' });
    const last = der.indexOf(prime) + prime.length - 1;
    der.writeUInt8(der.readUInt8(last) & 0xfe, last);
    const key = createPrivateKey({ key: der, format: 'der', type: 'pkcs8' });
    this.#put(key.export({ format: 'pem', type: 'pkcs8' }).toString());
  }

  /** Restores the file. A read that is already blocked stays blocked. */
  restore(): void {
    this.#put(this.#content);
  }

  /** Completes the blocked read. */
  release(): void {
    this.#gate.open(this.#content);
  }

  #put(content: string): void {
    writeFileSync(`${this.#path}.new`, content, { mode: 0o600 });
    renameSync(`${this.#path}.new`, this.#path);
  }
}

/** Runs the scenario to completion and returns it. */
export async function runLocalSteps(variant: Variant, local: LocalFault): Promise<Scenario> {
  const { fault } = variant;
  const scenario = await Scenario.open({
    steps,
    call: undefined,
    // The test repeats the key request itself, so it needs the node's port.
    route: fault === 'duplicate' ? 'dialled' : undefined,
    interval: intervalFor(variant),
    provisioner: fault === 'hang' ? { rpc_timeout: '6s', helper_timeout: '8s' } : { helper_timeout: '60s' },
    swarm: [],
  });
  const signing = new SigningFile(scenario);
  if (local === 'FAULT') await runFault(fault, scenario, signing);
  else {
    const helper = scenario.helperWaits('HELPER');
    signing.hang();
    await scenario.startNodes();
    await helper.untilHeld();
    await untilSigning(scenario, signing);
    signing.restore();
    const finish = await disrupt(scenario, local);
    signing.release();
    helper.open();
    await finish();
  }
  await scenario.untilFinished();
  return scenario;
}

/** Injects a fault into the helper and the signing file themselves. */
async function runFault(fault: FaultName, scenario: Scenario, signing: SigningFile): Promise<void> {
  switch (fault) {
    case 'lost request':
      scenario.helperDoes('HELPER', 1, 'exit 1');
      signing.remove();
      await scenario.startNodes();
      await untilLogged(scenario, 'CREDENTIALS', ({ event }) => event === 'signing_awaited');
      signing.restore();
      return;
    case 'lost reply': {
      const helper = scenario.helperWaits('HELPER', 1, 'exit 0');
      const nextRun = scenario.helperWaits('CREDENTIALS', 2);
      signing.corrupt();
      await scenario.startNodes();
      await untilLogged(scenario, 'CREDENTIALS', isRunFinished);
      signing.restore();
      for (const gate of [nextRun, helper]) {
        await gate.untilHeld();
        gate.open();
      }
      return;
    }
    case 'duplicate':
      scenario.helperDoes('HELPER', 1, 'answer; answer; exit 0');
      signing.hang();
      await scenario.startNodes();
      await untilSigning(scenario, signing);
      signing.restore();
      await repeatKeyRequest(scenario, 'CREDENTIALS');
      signing.release();
      return;
    case 'hang': {
      const helper = scenario.helperWaits('HELPER');
      signing.hang();
      await scenario.startNodes();
      await helper.untilHeld();
      await untilSigning(scenario, signing);
      signing.restore();
      // Block the read for longer than the RPC timeout.
      await untilLogged(scenario, 'HELPER', isRunFinished);
      signing.release();
      helper.open();
      return;
    }
    default:
      throw new Error(`${fault} is not a fault of the helper or the signing file`);
  }
}

/** Resolves when the CREDENTIALS node's run is blocked on the signing file. */
async function untilSigning(scenario: Scenario, signing: SigningFile): Promise<void> {
  await untilLogged(
    scenario,
    'CREDENTIALS',
    ({ event, step }) => event === 'step_completed' && step === 'HELPER',
  );
  await signing.untilHeld();
}

async function untilLogged(
  scenario: Scenario,
  step: FaultStep,
  matches: (line: LogLine) => boolean,
): Promise<void> {
  const identity = scenario.identity(step);
  const ofNode = (line: LogLine) => line.identity === identity && matches(line);
  await untilLine(scenario.stack.logFile('provisioner'), ofNode, timeoutMs);
}
