// Reads a TPM's endorsement keys and activates credentials, with tpm2-tools. Nothing stays in the TPM afterwards.

import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdtempDisposable, readFile, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Semaphore } from '../../../shared/async/semaphore.ts';
import { errorCode, messageOf } from '../../../shared/errors.ts';
import { ekSha256, parseTpmPublic, type TpmAlgorithm } from '../../../shared/trust/tpm.ts';
import { primaryInput } from './ek-template.ts';

export interface TpmKeys {
  readonly endorsementKeys: { readonly publicArea: Buffer; readonly certificate: Buffer }[];
  readonly attestationKey: Buffer;
  readonly intermediates: Buffer;
}

/**
 * The default keys of the TCG EK Credential Profile: the handle at which the manufacturer may have stored each, how
 * its public area begins (type, hash and attributes), and the NV index of its certificate.
 */
const endorsementKeys = {
  rsa2048: { handle: 0x8101_0001, header: '0001000b000300b2', certificate: 0x1c0_0002 },
  ecc256: { handle: 0x8101_0002, header: '0023000b000300b2', certificate: 0x1c0_000a },
  ecc384: { handle: 0x8101_0016, header: '0023000c000300f2', certificate: 0x1c0_0016 },
} as const;

/** The NV indexes at which the manufacturer may have stored how its key differs from the default one. */
const customIndexes: Readonly<Record<TpmAlgorithm, { template: number; nonce?: number }>> = {
  rsa2048: { template: 0x1c0_0004, nonce: 0x1c0_0003 },
  ecc256: { template: 0x1c0_000c, nonce: 0x1c0_000b },
  ecc384: { template: 0x1c0_0017 },
};

interface EndorsementKey {
  readonly algorithm: TpmAlgorithm;
  /** A handle, or a file that the next derived key replaces. */
  readonly context: string;
  readonly area: Buffer;
}

export const tpmAlgorithms = Object.keys(endorsementKeys) as readonly TpmAlgorithm[];

/** The profile's PolicyA and PolicyC for SHA-384. The policy of a P-384 key accepts either. */
const sha384Policies = {
  a: '8bbf2266537c171cb56e403c4dc1d4b64f432611dc386e6f532050c3278c930e143e8bb1133824ccb431053871c6db53',
  c: 'd6032ce61f2fb3c240eb3cf6a33237ef2b6a16f4293c22b455e261cffd217ad5b4947c2d73e63005eed2dc2b3593d165',
};

/** The magic number and version with which tpm2-tools expects a credential file to begin. */
const credentialHeader = Buffer.from('badcc0de00000001', 'hex');
const maxIntermediateIndexes = 8;
// A slow TPM needs many seconds to derive an RSA key.
/** One command of `tpm2-tools` on a node. @limit join The command is killed, and the TPM call fails. */
const toolTimeoutMs = 60_000;
const toolLimits = { timeout: toolTimeoutMs, killSignal: 'SIGKILL', maxBuffer: 65_536 } as const;

/** Methods reject with the reason why the TPM cannot be used. */
export class Tpm {
  readonly #tcti: string;
  readonly #env: NodeJS.ProcessEnv;
  readonly #lock = new Semaphore(1);

  /** @param tcti how tpm2-tools reaches the TPM */
  constructor(tcti: string, env: NodeJS.ProcessEnv) {
    this.#tcti = tcti;
    this.#env = { PATH: env.PATH, TPM2TOOLS_TCTI: tcti };
  }

  /** True if the TPM's device does not exist. */
  get isAbsent(): boolean {
    const device = /^device:(.+)/.exec(this.#tcti)?.[1];
    return device !== undefined && !existsSync(device);
  }

  /**
   * Returns the hash of each endorsement key by its algorithm. If that has two, the second has the suffix `-default`.
   *
   * @param warn receives the reason why a stored template or nonce cannot be used
   */
  hashes(warn: (problem: string) => void = () => {}): Promise<Record<string, string>> {
    return this.#use(new AbortController().signal, async (tools) => {
      const hashes: Record<string, string> = {};
      for (const { algorithm, area } of await tools.endorsementKeys())
        hashes[algorithm in hashes ? `${algorithm}-default` : algorithm] = ekSha256(parseTpmPublic(area).key);
      if (tools.templateProblems.length > 0) warn(tools.templateProblems.join('; '));
      return hashes;
    });
  }

  keys(signal: AbortSignal): Promise<TpmKeys> {
    return this.#use(signal, async (tools) => {
      const indexes = await tools.handles('handles-nv-index');
      const keys: TpmKeys['endorsementKeys'] = [];
      for (const { algorithm, area: publicArea } of await tools.endorsementKeys()) {
        const index = endorsementKeys[algorithm].certificate;
        keys.push({ publicArea, certificate: await tools.readNv(indexes.filter((each) => each === index)) });
      }
      const chain = indexes.filter((index) => index >> 8 === 0x1c0_01).slice(0, maxIntermediateIndexes);
      const intermediates = await tools.readNv(chain);
      await tools.createAttestationKey();
      return { endorsementKeys: keys, intermediates, attestationKey: await tools.readPublic('ak.ctx') };
    });
  }

  /** Returns the secret in a credential that was made for one of the endorsement keys and the attestation key. */
  activate(algorithm: TpmAlgorithm, credential: Buffer, signal: AbortSignal): Promise<Buffer> {
    return this.#use(signal, async (tools) => {
      await tools.createAttestationKey();
      await tools.write('credential', Buffer.concat([credentialHeader, credential]));
      const errors: unknown[] = [];
      // The request does not specify which key of the algorithm is listed. A wrong one does not count towards a lockout.
      for await (const key of tools.keysOf(algorithm, errors)) {
        const secret = await tools.activate(key).catch((error: unknown) => void errors.push(error));
        if (secret !== undefined) return secret;
      }
      throw new Error(errors.map(messageOf).join('; '), { cause: errors[0] });
    });
  }

  #use<T>(signal: AbortSignal, work: (tools: Tools) => Promise<T>): Promise<T> {
    return this.#lock.use(async () => {
      if (this.isAbsent) throw new Error(`there is no TPM at ${this.#tcti}`);
      await using directory = await mkdtempDisposable(join(tmpdir(), 'slipway-tpm-'));
      return await work(new Tools(directory.path, this.#env, signal));
    }, signal);
  }
}

/** Runs the tools in a private directory, which holds their files. */
class Tools {
  readonly templateProblems: string[] = [];
  readonly #handles = new Map<string, number[]>();
  readonly #directory: string;
  readonly #env: NodeJS.ProcessEnv;
  readonly #signal: AbortSignal;

  constructor(directory: string, env: NodeJS.ProcessEnv, signal: AbortSignal) {
    this.#directory = directory;
    this.#env = env;
    this.#signal = signal;
  }

  /** Returns the keys that the TPM supports. */
  async endorsementKeys(): Promise<EndorsementKey[]> {
    const keys: EndorsementKey[] = [];
    const errors: unknown[] = [];
    for (const algorithm of tpmAlgorithms)
      for await (const key of this.keysOf(algorithm, errors)) keys.push(key);
    if (keys.length === 0) throw errors[0];
    return keys;
  }

  /** Yields the key from a stored template or nonce, and then the default key, which a site may have listed instead. */
  async *keysOf(algorithm: TpmAlgorithm, errors: unknown[]): AsyncGenerator<EndorsementKey> {
    const indexes = await this.handles('handles-nv-index');
    const custom = await this.#customKey(algorithm, indexes).catch((error: unknown) => {
      this.templateProblems.push(
        `the stored template or nonce for ${algorithm} is unusable: ${messageOf(error)}`,
      );
    });
    if (custom) yield custom;
    const key = await this.#defaultKey(algorithm).catch((error: unknown) => void errors.push(error));
    if (key && !custom?.area.equals(key.area)) yield key;
  }

  /** Returns undefined if the TPM has neither a template nor a nonce. `createek -t` would need both. */
  async #customKey(algorithm: TpmAlgorithm, indexes: readonly number[]): Promise<EndorsementKey | undefined> {
    const read = (index = 0) => (indexes.includes(index) ? this.#readIndex(index) : undefined);
    const template = await read(customIndexes[algorithm].template);
    const nonce = await read(customIndexes[algorithm].nonce);
    if (template === undefined && nonce === undefined) return undefined;
    const { options, policy, unique } = primaryInput(algorithm, template, nonce);
    await this.write('policy', policy);
    await this.write('unique', unique);
    await this.run(`createprimary -C e ${options} -L policy -u unique -c ek.ctx`);
    const area = await this.readPublic('ek.ctx');
    // The provisioner rejects all keys if it cannot parse one.
    parseTpmPublic(area);
    return { algorithm, context: 'ek.ctx', area };
  }

  /** Prefers the stored key, because deriving one is slow. Other software may have put another key at its handle. */
  async #defaultKey(algorithm: TpmAlgorithm): Promise<EndorsementKey> {
    const { handle, header } = endorsementKeys[algorithm];
    if ((await this.handles('handles-persistent')).includes(handle)) {
      const area = await this.readPublic(toHex(handle));
      if (area.toString('hex', 2, 10) === header) return { algorithm, context: toHex(handle), area };
    }
    await this.run(
      `createek -G ${algorithm === 'ecc384' ? algorithm : algorithm.slice(0, 3)} -c ek.ctx -u ek.pub`,
    );
    return { algorithm, context: 'ek.ctx', area: await this.read('ek.pub') };
  }

  /** Returns the secret in the file `credential`. */
  async activate({ context, area }: EndorsementKey): Promise<Buffer> {
    const { hash } = parseTpmPublic(area);
    try {
      // A P-384 key also accepts an empty password, but a power cut after its use would count towards a lockout.
      await this.run(`startauthsession --policy-session -g ${hash} -S session`);
      await this.run('policysecret -S session -c e');
      if (hash === 'sha384') {
        for (const [file, hex] of Object.entries(sha384Policies))
          await this.write(file, Buffer.from(hex, 'hex'));
        await this.run('policyor -S session -l sha384:a,c');
      }
      await this.run(`activatecredential -c ak.ctx -C ${context} -P session:session -i credential -o secret`);
      return await this.read('secret');
    } finally {
      await this.flush('session');
    }
  }

  /** The key is the same until the machine reboots. With `noda`, a power cut does not count towards a lockout. */
  async createAttestationKey(): Promise<void> {
    const attributes = 'fixedtpm|fixedparent|sensitivedataorigin|userwithauth|noda|restricted|sign';
    await this.run(`createprimary -C n -G ecc256:ecdsa-sha256:null -a ${attributes} -c ak.ctx`);
  }

  async readPublic(context: string): Promise<Buffer> {
    await this.run(`readpublic -c ${context} -o public`);
    return await this.read('public');
  }

  /** Concatenates the indexes that can be read. */
  async readNv(indexes: readonly number[]): Promise<Buffer> {
    const parts: Buffer[] = [];
    for (const index of indexes) parts.push(await this.#readIndex(index).catch(() => Buffer.of()));
    return Buffer.concat(parts);
  }

  async #readIndex(index: number): Promise<Buffer> {
    await this.run(`nvread ${toHex(index)} -o nv`);
    return await this.read('nv');
  }

  async handles(capability: string): Promise<number[]> {
    const handles =
      this.#handles.get(capability) ??
      ((await this.run(`getcap ${capability}`)).match(/0x[0-9a-f]+/gi) ?? []).map(Number);
    this.#handles.set(capability, handles);
    return handles;
  }

  /** Runs a tool. Without a resource manager, its objects would stay loaded, and a TPM has room for only three. */
  async run(command: string): Promise<string> {
    this.#signal.throwIfAborted();
    try {
      return await this.#execute(command);
    } finally {
      if (command.includes('.ctx')) await this.flush('--transient-object');
    }
  }

  async flush(what: string): Promise<void> {
    await this.#execute(`flushcontext ${what}`).catch(() => {});
  }

  read(file: string): Promise<Buffer> {
    return readFile(join(this.#directory, file));
  }

  write(file: string, content: Buffer): Promise<void> {
    return writeFile(join(this.#directory, file), content);
  }

  /** @param command never contains a caller's text */
  async #execute(command: string): Promise<string> {
    const [tool = '', ...args] = `tpm2_${command}`.split(' ');
    try {
      return (await promisify(execFile)(tool, args, { ...toolLimits, cwd: this.#directory, env: this.#env }))
        .stdout;
    } catch (cause) {
      if (errorCode(cause) === 'ENOENT') throw new Error('tpm2-tools is not installed', { cause });
      const { stderr = '', killed = false } = cause as { stderr?: string; killed?: boolean };
      const why = killed
        ? 'it exceeded its time or output limit'
        : (/^ERROR: (.*)/m.exec(stderr)?.[1] ?? stderr);
      throw new Error(`${tool} failed: ${why.slice(0, 200)}`, { cause });
    }
  }
}

function toHex(handle: number): string {
  return `0x${handle.toString(16)}`;
}
