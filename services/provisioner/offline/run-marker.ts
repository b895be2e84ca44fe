// Lets commands distinguish a site that has never run from one that has lost its store.

export { markAsRun, runMarkerFile } from '../state/store/local/run-marker.ts';
