import { expect, test } from 'vitest';
import { splitWords } from '../../services/provisioner/configuration/helper/words.js';
import { quoteWord } from './quote.js';

test.each(['/plain/path', '/a path/with "quotes"', "/it's/$HOME\\n", ''])('quotes %j as one word', (text) => {
  expect(splitWords(`sh ${quoteWord(text)}`)).toEqual(['sh', text]);
});
