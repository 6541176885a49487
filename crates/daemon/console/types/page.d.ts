// Types that all modules of the page share.

/** Content of an element. Strings become text nodes; false, null and undefined are skipped. */
type Child = Node | string | number | false | null | undefined | Child[];

type Tone = "success" | "warning" | "danger" | "info" | "neutral";

/** The response to GET /config.json. */
interface Config {
  version: string;
  region: string;
  apiPort: number;
  development: { accessKeyId: string; secretAccessKey: string } | null;
  signIn?: SignInSettings;
}

/** An API call that changes something. */
interface Change {
  operation: Operation;
  input: Record<string, unknown>;
}

interface Window {
  trustedTypes?: {
    createPolicy(
      name: string,
      rules: { createScriptURL(url: string): string },
    ): { createScriptURL(url: string): string };
  };
}

type ValueKind = "Secret" | "Parameter";

/** One version of a secret or a parameter. It has either `text` or `base64`. */
interface StoredValue {
  version: string;
  text?: string;
  base64?: string;
}
