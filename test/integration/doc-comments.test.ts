// Tests the parser with which the manual's tables are generated from doc comments.

import { expect, test } from 'vitest';
import { connect } from '../../client/connect.ts';
import { membersOf, parseMembers } from '../docs/doc-comments.ts';

test('reads members and comments that span several lines', () => {
  const source = `export interface Api {
  /**
   * Fails with NOT_FOUND,
   * or with \`NO_PROFILE\`.
   */
  get(
    /** A name. */
    id: string,
  ): Promise<void>;

  /** The size. */
  readonly size?: number;
}

export interface Other {
  /** Not part of Api. */
  other: string;
}
`;
  expect(parseMembers(source, 'Api')).toEqual([
    {
      name: 'get',
      code: 'get( id: string, ): Promise<void>',
      doc: 'Fails with `NOT_FOUND`, or with `NO_PROFILE`.',
    },
    { name: 'size', code: 'readonly size?: number', doc: 'The size.' },
  ]);
});

test('rejects a member without a doc comment, and a missing declaration', () => {
  const source = "export const kinds = [\n  /** First. */\n  'a',\n  'b-c',\n];\n";
  expect(() => parseMembers(source, 'kinds')).toThrow('kinds.b-c has no doc comment');
  expect(() => parseMembers(source, 'kind')).toThrow('no declaration of kind');
});

test('finds every method of the client', () => {
  const methods = Object.keys(connect({ env: {}, insecure: true }));
  const documented = membersOf('client/api.ts', 'Client').map(({ name }) => name);
  expect(documented.toSorted()).toEqual(methods.toSorted());
});
