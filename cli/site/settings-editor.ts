// Sets and deletes single settings in a YAML file, and leaves its other values and its comments as they are.

import { isDeepStrictEqual } from 'node:util';
import {
  type Document,
  isMap,
  isNode,
  isScalar,
  type Node,
  Pair,
  parseDocument,
  Scalar,
  visit,
  YAMLMap,
} from 'yaml';
import { isMap as isPlainObject } from '../../shared/json.ts';

/** The unvalidated content of a settings file. */
export type SettingValues = Readonly<Record<string, unknown>>;

/** A value is undefined if the setting is absent. */
export interface SettingChange {
  /** The dotted name. */
  readonly setting: string;
  readonly before: unknown;
  readonly after: unknown;
}

/** Returns the value of a dotted name such as `tls.mode`, or undefined if it is absent. */
export function valueAt(settings: SettingValues, setting: string): unknown {
  let value: unknown = settings;
  for (const name of setting.split('.')) value = isPlainObject(value) ? value[name] : undefined;
  return value;
}

export class SettingsEditor {
  readonly #original: string;
  readonly #document: Document;
  readonly #changes: SettingChange[] = [];
  #isEdited = false;

  /** @param text a map of settings that `parseConfig` accepts, which bounds the expansion of its aliases */
  constructor(text: string) {
    this.#original = text;
    this.#document = parseDocument(text.replaceAll('\r\n', '\n'), { stringKeys: true, uniqueKeys: false });
    attachLeadingComments(this.#document);
  }

  get values(): SettingValues {
    return this.#document.toJS({ maxAliasCount: -1 });
  }

  get changes(): readonly SettingChange[] {
    return this.#changes;
  }

  /** Returns the dotted names of the values that are not maps, in the order of the file. */
  names(): string[] {
    return leafNames(this.values);
  }

  /** Takes over a setting of another file. If the setting is new here, its comment is copied too. */
  copy(setting: string, source: SettingsEditor): void {
    const parent = source.#document.getIn(parentNames(setting), true);
    const pair = isMap(parent) ? pairOf(parent, lastName(setting)) : undefined;
    if (pair !== undefined) this.#write(setting, valueAt(source.values, setting), pair.clone());
  }

  delete(setting: string): void {
    const before = valueAt(this.values, setting);
    if (before === undefined) return;
    this.#editableParentOf(setting).delete(lastName(setting));
    this.#changes.push({ setting, before, after: undefined });
  }

  /** Moves a top-level key such as `tls.mode` into its map, unless that map already has the setting. */
  nest(setting: string): void {
    const root = this.#document.contents;
    if (!isMap(root) || valueAt(this.values, setting) !== undefined) return;
    const pair = pairOf(root, setting);
    if (pair === undefined || !isScalar(pair.key)) return;
    // The move could put an alias before its anchor.
    this.#expandAliases(() => true);
    root.delete(setting);
    pair.key.value = lastName(setting);
    this.#editableParentOf(setting).add(pair);
  }

  /** Returns the original text if nothing was edited. */
  toString(): string {
    if (!this.#isEdited) return this.#original;
    const text = this.#document.toString({ lineWidth: 0, flowCollectionPadding: false });
    return this.#original.includes('\r\n') ? text.replaceAll('\n', '\r\n') : text;
  }

  #write(setting: string, after: unknown, pair: Pair): void {
    const before = valueAt(this.values, setting);
    if (isDeepStrictEqual(before, after)) return;
    const parent = this.#editableParentOf(setting);
    const existing = pairOf(parent, lastName(setting));
    if (existing === undefined) parent.add(pair);
    else replaceValue(existing, pair.value);
    this.#changes.push({ setting, before, after });
  }

  /** Returns the map that holds a setting, after creating it if necessary. No other setting shares that map or the value. */
  #editableParentOf(setting: string): YAMLMap {
    this.#isEdited = true;
    const [outermost] = setting.split('.');
    const affected = new Set<unknown>();
    const entry = this.#document.get(outermost, true);
    if (isNode(entry)) visit(entry, { Node: (_key, node) => void affected.add(node) });
    this.#expandAliases((alias, target) => affected.has(alias) || affected.has(target));

    let parent = this.#document.contents;
    for (const name of parentNames(setting)) parent = isMap(parent) ? childMap(parent, name) : null;
    if (!isMap(parent)) throw new Error('the settings are not a map');
    return parent;
  }

  /** Replaces the selected aliases with copies of their values. */
  #expandAliases(isSelected: (alias: Node, target: Node | undefined) => boolean): void {
    const document = this.#document;
    visit(document, {
      Alias: (_key, alias) => {
        const target = alias.resolve(document);
        if (target === undefined || !isSelected(alias, target)) return undefined;
        const value: unknown = target.toJS(document, { maxAliasCount: -1 });
        const copy = document.createNode(value, { aliasDuplicateObjects: false });
        copyComments(alias, copy);
        return copy;
      },
    });
  }
}

/** The parser gives the comment above a nested map's first key to the map. It must be copied and deleted with that key. */
function attachLeadingComments(document: Document): void {
  visit(document, {
    Map: (position, map) => {
      const key = map.items[0]?.key;
      if (position !== 'value' || map.flow || !map.commentBefore || !isScalar(key) || key.commentBefore)
        return;
      key.commentBefore = map.commentBefore;
      map.commentBefore = null;
    },
  });
}

function leafNames(values: SettingValues): string[] {
  return Object.entries(values).flatMap(([name, value]) =>
    isPlainObject(value) ? leafNames(value).map((inner) => `${name}.${inner}`) : name,
  );
}

function parentNames(setting: string): string[] {
  return setting.split('.').slice(0, -1);
}

function lastName(setting: string): string {
  return setting.slice(setting.lastIndexOf('.') + 1);
}

function pairOf(map: YAMLMap, name: string): Pair | undefined {
  return map.items.find(({ key }) => isScalar(key) && key.value === name);
}

/** Returns the map under a name. An absent or empty entry gets a new one. */
function childMap(parent: YAMLMap, name: string): YAMLMap {
  const pair = pairOf(parent, name);
  if (isMap(pair?.value)) return pair.value;
  const child = new YAMLMap();
  if (pair === undefined) parent.add(new Pair(new Scalar(name), child));
  else replaceValue(pair, child);
  return child;
}

function replaceValue(pair: Pair, value: unknown): void {
  if (isNode(pair.value) && isNode(value)) copyComments(pair.value, value);
  pair.value = value;
}

function copyComments(from: Node, to: Node): void {
  to.comment = from.comment ?? null;
  to.commentBefore = from.commentBefore ?? null;
}
