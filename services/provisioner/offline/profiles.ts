// Lets commands load and evaluate profiles without a running provisioner.

export {
  type Bundle,
  bundleProblem,
  loadBundle,
  PublishableFiles,
} from '../content/profiles/bundle.ts';
export { columnName, columnProblem } from '../content/profiles/data-table.ts';
export { type DirectoryLister, isStrayName, listOnDisk } from '../content/profiles/directory-listing.ts';
export { type FileKind, type FileReader, ProfileFiles, readBounded } from '../content/profiles/files.ts';
export { type LoadedProfiles, type LoadOptions, loadProfiles } from '../content/profiles/load.ts';
export { profileNotes } from '../content/profiles/notes.ts';
export {
  type Evaluation,
  evaluateProfiles,
  type ProfileInput,
  type ProfileSet,
  RenderError,
  readJson,
} from '../content/profiles/profile-set.ts';
export type { FileEntry, ProfilesFile } from '../content/profiles/schema.ts';
export { ProfileError } from '../model/profile.ts';
