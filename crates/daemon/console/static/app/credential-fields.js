// Fields that the sign-in page and Switch role share.

import { field, input, optionalLabel } from "../ui/fields.js";
import { InputError } from "../ui/problem.js";

export function mfaFields() {
  const code = input({
    inputmode: "numeric",
    autocomplete: "one-time-code",
    pattern: "\\d{6}",
    "data-invalid": "Enter the six digits that your MFA device shows.",
  });
  const device = input();
  return {
    code: field(optionalLabel("MFA code"), code),
    device: field(
      optionalLabel("MFA device ARN"),
      device,
      "Needed if you have several devices, or lack permission to list them.",
    ),
    /** @returns {Mfa} */
    value() {
      if (device.value && !code.value) {
        throw new InputError("The MFA code is missing", "Enter a code, or clear the MFA device.");
      }
      return { mfaCode: code.value, mfaDevice: device.value.trim() };
    },
  };
}
