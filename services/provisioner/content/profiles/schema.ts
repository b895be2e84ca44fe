// The schema of a profiles file. The file is parsed with YAML's failsafe schema, so every scalar arrives as the text that
// was typed: 0640, 1.10 and no stay as they are.

import * as z from 'zod';
import { suggestion } from '../../../../shared/config/nearest.ts';
import { namePatternProblem } from '../../../../shared/model/name-pattern.ts';
import { secretNamePattern } from '../../../../shared/model/secret-name.ts';
import { joinRuleNamePattern, joinRuleNameRule } from '../../../../shared/trust/join.ts';
import type { ClaimConditions } from '../../model/claim-conditions.ts';
import { columnTypes } from './column-types.ts';

/** Editors apply YAML's usual types, so the JSON Schema has to accept them. */
const text = z.string().meta({ type: ['string', 'number', 'boolean'] });
const filled = text.min(1, 'is empty').meta({ type: ['string', 'number', 'boolean'] });

const yes = /^(?:true|yes|on)$/i;
const no = /^(?:false|no|off)$/i;
const flag = z
  .string()
  .refine((value) => yes.test(value) || no.test(value), 'expected true or false')
  .meta({ type: ['boolean', 'string'] })
  .transform((value) => yes.test(value));

/** The reason for an action. True gives an empty reason, and false turns the action off. */
const reason = filled.transform((value) => (no.test(value) ? undefined : yes.test(value) ? '' : value));

function map<Shape extends z.ZodRawShape>(shape: Shape) {
  const known = Object.keys(shape);
  const unknown = (key: string) =>
    `unknown key${suggestion(key, known) || `; expected one of ${known.join(', ')}`}`;
  return z.strictObject(shape, {
    error: (issue) => (issue.code === 'unrecognized_keys' ? issue.keys.map(unknown).join('\n') : undefined),
  });
}

function oneOrMore(item: z.ZodString) {
  return z.union([item, z.array(item).min(1)]).transform((value) => [value].flat());
}

const maxGlobLength = 253;
const glob = text
  .max(maxGlobLength)
  .refine((value) => !/\[[!^]/.test(value), 'a set cannot be negated; put a profile for the exception first')
  .meta({ type: ['string', 'number', 'boolean'] });
const identityGlob = z.string().superRefine((pattern, context) => {
  const problem = namePatternProblem(pattern);
  if (problem !== undefined) context.addIssue({ code: 'custom', message: `expected a glob, but ${problem}` });
});

const isFilled = (value: object) => Object.keys(value).length > 0;
const conditions = z.record(z.string(), oneOrMore(glob)).refine(isFilled, 'has no condition').optional();

const claimConditions: z.ZodType<ClaimConditions> = z
  .record(z.string(), z.union([oneOrMore(glob), z.lazy(() => claimConditions)]))
  .refine(isFilled, 'has no condition')
  .meta({ id: 'claims' });

const match = map({
  identity: oneOrMore(identityGlob).optional().describe('Globs for the name of the node.'),
  data: conditions.describe("Globs for columns of the node's row in the data file."),
  extensions: conditions.describe("Globs for extensions of the node's provisioning token."),
  tpm: map({ ek_sha256: oneOrMore(glob).optional(), certified: oneOrMore(glob).optional() })
    .refine(isFilled, 'has no condition')
    .optional()
    .describe('Globs for the TPM that the node enrolled with. A node without one never matches.'),
  join: oneOrMore(z.string().regex(joinRuleNamePattern, `expected ${joinRuleNameRule}`))
    .optional()
    .describe('The join rule under which the node enrolled. A node without a JWT never matches.'),
  claims: claimConditions
    .optional()
    .describe("Globs for the verified claims of the node's JWT, nested like the claims."),
  labels: conditions.describe('Globs for labels. A node can report any label.'),
  facts: conditions.describe('Globs for facts, such as os.codename. A node can report any fact.'),
})
  .refine(isFilled, 'has no condition; write identity: "*" to match every node')
  .refine(
    ({ join, claims }) => join !== undefined || claims === undefined,
    'has claims, but any issuer can use the same ones; also name the rule, as in join: NAME',
  );

const contentFields = {
  content: text.optional().describe('The content, as a Liquid template.'),
  template: filled.optional().describe('A file with a Liquid template, relative to this file.'),
  source: filled.optional().describe('A file that is sent unchanged, relative to this file.'),
};
const hasOneContent = z.refine<Content>(
  ({ content, template, source }) =>
    [content, template, source].filter((each) => each !== undefined).length === 1,
  'expected exactly one of content, template and source',
);
const contentMap = map(contentFields);
const document = z.union([
  text.transform((content): Content => ({ content })),
  contentMap.check(hasOneContent),
]);

export type Content = Partial<Record<keyof typeof contentFields, string | undefined>>;

const account = { owner: filled.optional(), group: filled.optional() };
const lifetime = filled.optional().describe('A duration such as 30d.');
const attributes = {
  path: filled.describe("The path on the node: absolute, or relative to the agent's config_dir."),
  mode: filled.optional().describe('Octal permissions, such as 0640.'),
  ...account,
};

const certificate = map({
  directory: filled
    .optional()
    .describe('Receives cert.pem, key.pem and ca.pem, or the files that are named here.'),
  bundle: filled.optional().describe('One file for the certificate, its intermediates and its key.'),
  cert_file: filled.optional(),
  key_file: filled.optional(),
  ca_file: filled.optional().describe('Receives the root certificates.'),
  names: oneOrMore(z.string()).optional().describe('DNS names and IP addresses. Default: the identity.'),
  key_type: filled.optional().describe('p256 (the default) or rsa.'),
  usage: filled.optional().describe('server, client or both (the default).'),
  lifetime,
  ...account,
}).meta({ id: 'certificate' });

const secretName = z
  .string()
  .regex(secretNamePattern, 'expected a file name of letters, digits, "_", "." and "-"');

const service = map({
  paths: oneOrMore(z.string()).describe("The directories that hold the service's files."),
  activate: filled.optional().describe('Runs once if one of those files has changed.'),
  check: filled.optional().describe('Retried after activate until it exits with 0.'),
  rollback: filled.optional().describe('Runs after a failure, when the previous files are back.'),
  deactivate: filled
    .optional()
    .describe('Stops the service if it is dropped, or the disk boots under another name.'),
}).meta({ id: 'service' });

const archive = map({ url: filled, sha256: filled }).optional().describe("The agent's tar archive.");

/** The keys that a part can have too. */
const partFields = {
  vars: z.record(z.string(), z.unknown()).optional().describe('Values for templates, as vars.NAME.'),
  secrets: oneOrMore(secretName).optional().describe('The secrets that templates may use, as secrets.NAME.'),
  files: z
    .array(
      map({
        ...attributes,
        ...contentFields,
        template: contentFields.template.describe(
          'A file with a Liquid template, or a directory of them, relative to this file.',
        ),
        source: contentFields.source.describe(
          'A file that is sent unchanged, or a directory whose files are sent below path, relative to this file.',
        ),
        encoding: z.enum(['text', 'base64']).optional(),
        allow_ignored: flag
          .optional()
          .describe('Publishes the files of the directory even if git ignores them, as for build output.'),
        allow_conflict_markers: flag
          .optional()
          .describe('Publishes the files even if they have lines like the markers of a merge conflict.'),
      }).check(hasOneContent),
    )
    .optional(),
  directories: z.array(map(attributes)).optional(),
  configuration: z.record(z.string(), text).optional().describe("The settings for the node's server.conf."),
  certificate: certificate.optional().describe('Issues a TLS certificate.'),
  certificates: z
    .array(certificate)
    .optional()
    .describe('Issues TLS certificates, each with its own key and renewal.'),
  ssh_host_certificate: z
    .union([flag, map({ directory: filled.optional(), lifetime, names: oneOrMore(z.string()).optional() })])
    .optional()
    .describe("Signs the node's SSH host key."),
  supplied_certificate: map({ certificate: document, ca: document, key: document, ssldir: filled })
    .partial()
    .optional()
    .describe('Sends an existing certificate, CA and unencrypted RSA or EC key, all in PEM.'),
  server_claims: map({
    ou: text,
    exp: filled,
    collectives: oneOrMore(text),
    pub_subjects: oneOrMore(text),
    permissions: map({ submission: flag, streams: flag, governor: flag, service_host: flag }).partial(),
  })
    .partial()
    .optional()
    .describe("Claims for the node's server token."),
  action_policies: z.record(z.string(), document).optional().describe('Policy files, ending in .policy.'),
  opa_policies: z.record(z.string(), document).optional().describe('Policy files, ending in .rego.'),
  upgrade: text.optional().describe('The release to install first.'),
  services: z.record(z.string(), service).optional().describe('For managed nodes: services by name.'),
  discovery: oneOrMore(z.string()).optional().describe("For managed nodes: discovery's addresses."),
  agent_release: map({ version: filled, amd64: archive, arm64: archive })
    .optional()
    .describe('For managed nodes: the version of the agent.'),
};

const part = map(partFields);

const profile = map({
  name: filled.refine((name) => /^\P{Cc}{0,63}$/u.test(name), 'expected one line of up to 63 characters'),
  match: match.describe('The conditions, all of which must hold.'),
  refuse: reason.optional().describe('Refuses the node, with this reason.'),
  defer: reason.optional().describe('Skips the node for now, with this reason.'),
  shutdown: reason.optional().describe("Stops the node's agent, with this reason."),
  retry_after: filled.optional().describe('How long a deferred or refused node waits, such as 10m.'),
  msg: text.optional().describe('An explanation for the logs.'),
  include: oneOrMore(filled).optional().describe('The parts to add.'),
  ...partFields,
});

/** The profiles in the profiles file. @limit profiles The profiles are rejected. */
const maxProfiles = 1_000;

export const profilesSchema = map({
  data: filled.optional().describe('A CSV file with one row for each node and a column "identity".'),
  columns: z
    .record(z.string(), z.enum(columnTypes))
    .optional()
    .describe('The types of columns. Others stay text.'),
  secrets_dir: filled
    .optional()
    .describe('A directory with one file for each secret, relative to this file.'),
  parts: z.record(z.string(), part).optional().describe('Settings that profiles can include, by name.'),
  profiles: z
    .array(profile)
    .max(maxProfiles, `has more than ${maxProfiles} profiles, which is the limit`)
    .describe('The first profile that matches a node applies.'),
}).meta({ title: 'Slipway profiles' });

export type KeyPath = readonly (string | number)[];
export type ProfilesFile = z.output<typeof profilesSchema>;
export type PartSettings = z.output<typeof part>;
export type FileEntry = NonNullable<PartSettings['files']>[number];
export type ProfileSettings = z.output<typeof profile>;
export type Match = ProfileSettings['match'];

/** The keys that end a run without a configuration. */
export const actions = ['refuse', 'defer', 'shutdown'] as const;

export function hasAction(settings: ProfileSettings): boolean {
  return actions.some((action) => settings[action] !== undefined);
}
