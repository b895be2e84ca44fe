// The simulated helper's behaviour for each node, which a test case can change at any time.

import type { Fault } from '../simulation/faults.ts';
import type { Decide, HelperInput } from '../simulation/site.ts';
import type { HelperScenario } from './action.ts';

const defaultScenario: HelperScenario = 'CONFIGURES';

export class HelperScenarios {
  readonly #scenarios = new Map<string, HelperScenario>();
  #calls = 0;
  /** The reply for a node that is configured normally. */
  defaultReply: Decide = () => ({});

  set(identity: string, scenario: HelperScenario): void {
    this.#scenarios.set(identity, scenario);
  }

  /** Resets every node to the default scenario. */
  clear(): void {
    this.#scenarios.clear();
  }

  /** Returns the helper's reply. */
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
        return { shutdown: true, msg: 'decommissioned' };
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

  /** Returns the faults to inject into the helper process for a node. */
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
