// Messages between a tab and the shared worker. No message from the worker contains the session's credentials.

interface Session {
  account: string;
  arn: string;
  /** Identifies the person who signed in. */
  owner: string;
  partition: string;
  /** The user name, the role name, or "Root user". */
  name: string;
  /** When the worker discards the credentials, in milliseconds since the epoch. */
  expires: number;
  /** After Switch role, the name of the identity that signed in. */
  sourceName?: string;
}

interface SessionState {
  session?: Session;
  /** The role of the expired session, if it could not be assumed again without the user. */
  interruptedRole?: string;
  /** Why the last session ended, unless the user signed out. */
  ended?: "expired" | "revoked";
}

interface Mfa {
  mfaCode: string;
  mfaDevice: string;
}

/** The server's `[oidc.sign_in]` table. */
interface SignInSettings {
  label: string;
}

/** The roles that a person can choose from after the provider has authenticated them. */
interface RoleOffer {
  id: string;
  person: string;
  roles: string[];
  /** The role of the session that expired. */
  previousRole?: string;
}

type WorkerRequest =
  | { type: "state" | "serverTime" | "signOut" | "leaveRole" }
  | { type: "beginSso"; isRetry: boolean }
  | { type: "redeemSso"; query: string }
  | { type: "finishSso"; id: string; roleArn: string; region: string }
  | { type: "call"; operation: Operation; input: object; region: string }
  | ({ type: "signIn"; accessKeyId: string; secretAccessKey: string; sessionToken: string; region: string } & Mfa)
  | { type: "signInWithToken"; roleArn: string; token: string; region: string }
  | ({ type: "switchRole"; roleArn: string; region: string } & Mfa);

interface ErrorDetails {
  code: string;
  message: string;
  /** The HTTP status, absent if there was no response. */
  status?: number;
  operation?: string;
  requestId?: string;
  /** The Region and the input of the call, and the question that would explain its denial. The tab adds them. */
  region?: string;
  input?: object;
  question?: OwnDenial;
  /** The input of sts:DecodeAuthorizationMessage. */
  encodedMessage?: string;
  /** The Region of the bucket in a request to S3. */
  bucketRegion?: string;
  /** The browser's clock minus the server's. */
  skewSeconds?: number;
  /** Whether the call has ended access without a copy in the backup journal before it failed. */
  isUncopied?: boolean;
}

interface WorkerReply {
  id: number;
  result?: unknown;
  error?: ErrorDetails;
}
