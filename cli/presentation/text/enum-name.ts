// Looks up the names of protobuf enum values, such as `BACKING_OFF`.

/** Returns the name, an empty string for UNSPECIFIED, or the number if this version does not know the value. */
export function enumName(all: Readonly<Record<string, number>>, value: number): string {
  const [name] = Object.entries(all).find(([, each]) => each === value) ?? [`${value}`];
  return name === 'UNSPECIFIED' ? '' : name;
}

/** Returns all names except UNSPECIFIED and UNRECOGNIZED. */
export function enumNames(all: Readonly<Record<string, number>>): string[] {
  return Object.entries(all).flatMap(([name, value]) => (value > 0 ? [name] : []));
}
