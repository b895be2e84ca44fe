// Finds the nodes whose profile does not load, for example because a template has a syntax error. The loader rejects
// the whole set in that case, so this module loads each profile alone.

import { type ProfileSet, readBounded } from '../../../services/provisioner/offline/profiles.ts';
import { parseConfig } from '../../../shared/config/config-file.ts';
import { ConfigError } from '../../../shared/config-error.ts';
import { decodeText, maxFileBytes } from '../../../shared/files/text-file.ts';
import { isMap } from '../../../shared/json.ts';
import { UsageError } from '../../command-error.ts';
import { profilesFileAt, readCheckout } from '../../site/checkout.ts';
import { type Fleet, nodesOf } from './inputs.ts';

type Settings = Readonly<Record<string, unknown>>;

/**
 * Returns a line for each problem of each affected node. Returns none if the problems also prevent the matching.
 *
 * @param error the result of loading all profiles
 */
export async function brokenNodeLines(path: string, fleet: Fleet, error: ConfigError): Promise<string[]> {
  const settings = await readSettings(path).catch(() => undefined);
  if (!Array.isArray(settings?.profiles)) return [];
  const profiles: Settings[] = settings.profiles.filter(isMap);
  const conditions = profiles.map(({ name, match }) => ({ name, match, defer: 'true' }));
  const matcher = await load(path, { ...settings, parts: undefined, profiles: conditions });
  if (matcher instanceof ConfigError) return [];
  const nodes = nodesIfAny(matcher, fleet);
  const lines: string[] = [];
  for (const profile of profiles) {
    const matching = nodes.filter((node) => node.profile === profile.name);
    if (matching.length === 0) continue;
    const alone = await load(path, { ...settings, profiles: [profile] });
    if (!(alone instanceof ConfigError)) continue;
    const own = new Set(alone.problems.map(({ message }) => withoutPosition(message)));
    const problems = error.problems.filter(({ message }) => own.has(withoutPosition(message)));
    for (const { identity } of matching)
      lines.push(
        ...problems.map(({ message }) => `${identity}: failed: ${message} (profile ${profile.name})`),
      );
  }
  return lines;
}

async function readSettings(path: string): Promise<Settings> {
  const content = await readBounded(await profilesFileAt(path), maxFileBytes.configuration);
  return parseConfig(decodeText(content), path, { schema: 'failsafe', merge: true }).settings;
}

/** Loads the directory with other settings in place of its profiles file. */
async function load(path: string, settings: Settings): Promise<ProfileSet | ConfigError> {
  const profilesContent = Buffer.from(JSON.stringify(settings));
  try {
    return (await readCheckout(path, { detectsCopiedKeys: false, profilesContent })).set;
  } catch (error) {
    if (error instanceof ConfigError) return error;
    throw error;
  }
}

/** The problems of the profiles matter more than missing names. */
function nodesIfAny(set: ProfileSet, fleet: Fleet): ReturnType<typeof nodesOf> {
  try {
    return nodesOf(set, fleet);
  } catch (error) {
    if (error instanceof UsageError) return [];
    throw error;
  }
}

/** A profile that is loaded alone has another line and another index. */
function withoutPosition(message: string): string {
  return message.replace(/, line \d+/, '').replace(/profiles\[\d+\]/, '');
}
