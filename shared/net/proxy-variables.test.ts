import { expect, it } from 'vitest';
import { proxyVariableFor } from './proxy-variables.ts';

it.each([
  ['https://a.example.net', '', 'HTTPS_PROXY'],
  ['https://a.example.net', 'ample.net,10.0.0.0/8', 'HTTPS_PROXY'],
  ['https://10.0.0.1', '10.0.1.0/24,10.0.0.0/x,fd00::/8', 'HTTPS_PROXY'],
  ['http://a.example.net', '', undefined],
  ['https://[::1]', '', undefined],
  ['https://a.example.net', '*', undefined],
  ['https://a.example.net', 'b, .Example.net', undefined],
  ['https://a.example.net', 'a.example.net:443', undefined],
  ['https://10.0.0.1', '10.0.0.0/8', undefined],
])('for %s with NO_PROXY=%s, returns %s', (url, exclusions, variable) => {
  expect(proxyVariableFor(new URL(url), { HTTPS_PROXY: 'http://p', NO_PROXY: exclusions })).toBe(variable);
});
