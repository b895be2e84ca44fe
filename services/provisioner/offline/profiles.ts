// Lets commands load and evaluate profiles without a running provisioner.

export {
  type Bundle,
  bundleProblem,
  loadBundle,
  PublishableFiles,
} from '../content/profiles/bundle.js';
export { columnName, columnProblem } from '../content/profiles/data-table.js';
export { type DirectoryLister, isStrayName, listOnDisk } from '../content/profiles/directory-listing.js';
export { type FileKind, type FileReader, ProfileFiles, readBounded } from '../content/profiles/files.js';
export { type LoadedProfiles, type LoadOptions, loadProfiles } from '../content/profiles/load.js';
export { profileNotes } from '../content/profiles/notes.js';
export {
  type Evaluation,
  evaluateProfiles,
  type ProfileInput,
  type ProfileSet,
  RenderError,
  readJson,
} from '../content/profiles/profile-set.js';
export { ProfileError } from '../model/profile.js';
export { rowMatcherOf } from '../monitoring/selection/row-matcher.js';
