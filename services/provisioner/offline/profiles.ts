// Lets commands load and evaluate profiles without a running provisioner.

export { ProfileFiles, readBounded } from '../configuration/profiles/files.js';
export { type LoadedProfiles, type LoadOptions, loadProfiles } from '../configuration/profiles/load.js';
export {
  type Evaluation,
  evaluateProfiles,
  type ProfileInput,
  type ProfileSet,
  RenderError,
  readJson,
} from '../configuration/profiles/profile-set.js';
export { ProfileError } from '../model/profile.js';
