// Lets commands load and evaluate profiles without a running provisioner.

export {
  type Bundle,
  bundleProblem,
  loadBundle,
  PublishableFiles,
} from '../configuration/profiles/bundle.js';
export { columnName, columnProblem } from '../configuration/profiles/data-table.js';
export { type FileKind, ProfileFiles, readBounded } from '../configuration/profiles/files.js';
export { type LoadedProfiles, type LoadOptions, loadProfiles } from '../configuration/profiles/load.js';
export { profileNotes } from '../configuration/profiles/notes.js';
export {
  type Evaluation,
  evaluateProfiles,
  type ProfileInput,
  type ProfileSet,
  RenderError,
  readJson,
} from '../configuration/profiles/profile-set.js';
export { ProfileError } from '../model/profile.js';
export { rowMatcherOf } from '../selection/row-matcher.js';
