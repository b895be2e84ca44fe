// What the site's helper says of each node of a trial, which may change at any time.

import type { Fault } from '../simulation/faults.js';
import type { Decide, HelperInput } from '../simulation/site.js';
import type { HelperScenario } from './action.js';

const defaultScenario: HelperScenario = 'CONFIGURES';

export class HelperScenarios {
  readonly #scenarios = new Map<string, HelperScenario>();
  #calls = 0;
  /** What the site says of a node that it configures. */
  defaultReply: Decide = () => ({});

  set(identity: string, scenario: HelperScenario): void {
    this.#scenarios.set(identity, scenario);
  }

  /** From now on every node is configured. */
  clear(): void {
    this.#scenarios.clear();
  }

  /** What the helper prints. */
  readonly decide = async (input: HelperInput): Promise<object> => {
    this.#calls += 1;
    const { configuration, ...credentials } = (await this.defaultReply(input)) as {
      readonly configuration: Readonly<Record<string, string>>;
    };
    const scenario = this.#of(input.identity);
    switch (scenario) {
      case 'DEFERS':
        return { defer: true, msg: 'not now' };
      case 'DEFERS_BRIEFLY':
        return { defer: true, msg: 'not now', retry_after: '20s' };
      case 'DEFERS_LONG':
        return { defer: true, msg: 'not today', retry_after: '5m' };
      case 'SHUTS_DOWN':
        return { shutdown: true, msg: 'it is retired' };
      case 'LOOPS':
        return {
          ...credentials,
          configuration: { ...configuration, 'plugin.choria.server.provision': 'true' },
        };
      case 'CONFIGURES_DIFFERENTLY':
        return { ...credentials, configuration: { ...configuration, asked: String(this.#calls) } };
      case 'UPGRADES':
        return { ...credentials, configuration, upgrade: '2.0.0' };
      case 'DOWNGRADES':
        return { ...credentials, configuration, upgrade: '0.9.0' };
      case 'CONFIGURES':
      case 'FAILS':
      case 'PRINTS_NOTHING':
      case 'HANGS':
        return { ...credentials, configuration };
    }
  };

  /** How the program fails when it is asked of a node. */
  faultsOf(identity: string): readonly Fault[] {
    switch (this.#of(identity)) {
      case 'FAILS':
        return [{ kind: 'LOSE_REQUEST' }];
      case 'PRINTS_NOTHING':
        return [{ kind: 'LOSE_REPLY' }];
      case 'HANGS':
        return [{ kind: 'HANG' }];
      default:
        return [];
    }
  }

  #of(identity: string): HelperScenario {
    return this.#scenarios.get(identity) ?? defaultScenario;
  }
}
