// The question with which the server explains why it has denied a call.

/**
 * Returns the input of ExplainOwnDenial, if the call names one key, secret, parameter or folder.
 * @param {string} operation
 * @param {Record<string, any>} input
 * @returns {OwnDenial | undefined}
 */
export function denialQuestion(operation, input) {
  /** @type {(Type: AssetType, Name?: string, Action?: string) => OwnDenial | undefined} */
  const about = (Type, Name, Action = operation) => (Name ? { Type, Name, Action } : undefined);
  const { KeyId, SecretId, Name, Type, Prefix, ParameterFilters: [filter] = [] } = input;
  if (operation.startsWith("kms:")) return about("key", KeyId);
  if (operation.startsWith("secretsmanager:")) return about("secret", SecretId ?? Name);
  if (operation.startsWith("ssm:")) return about("parameter", filter?.Key === "Name" ? filter.Values[0] : Name);
  if (operation !== "strongroom:ListOwnNames") return undefined;
  return about(Type, Prefix, Type === "secret" ? "secretsmanager:GetSecretValue" : "ssm:GetParameter");
}
