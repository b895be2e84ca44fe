// Stands in for google.protobuf.Duration in shared/gen/readable; see buf.gen.yaml.

/** Milliseconds. */
export type Duration = number;
