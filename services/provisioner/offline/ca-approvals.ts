// Lets commands read and write the site's copies of the CA approvals.

export { type Approvals, approvalFileNames, parseApprovals, sshAuthorityOf } from '../model/ca-approvals.ts';
export { readApprovalFile } from '../updates/site-ca/ca-approval-files.ts';
