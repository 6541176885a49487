// The public key of an asymmetric key.

import { call } from "../../api/client.js";
import { button, download } from "../../ui/buttons.js";
import { codeBlock, panel } from "../../ui/content.js";
import { CURRENT_VERSION } from "./key.js";

/** @param {Key} key */
export async function publicKeyTab(key) {
  const { PublicKey, KeyVersion } = await call("kms:GetPublicKey", { KeyId: key.Arn, KeyVersion: CURRENT_VERSION });
  // RFC 7468 §13, with the 64 characters per line of §2.
  const pem = `-----BEGIN PUBLIC KEY-----\n${PublicKey.replace(/.{1,64}/g, "$&\n")}-----END PUBLIC KEY-----\n`;
  return panel(
    {
      title: KeyVersion ? `Public key of version ${KeyVersion}` : "Public key",
      description: "Its use outside KMS is not audited, and continues if you disable the key.",
      actions: button("Download public key", () => download(`publicKey-${key.KeyId}.pem`, pem)),
    },
    codeBlock("public key", pem),
  );
}
