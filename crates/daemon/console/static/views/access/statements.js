// Reads the statements of a policy for display. Only the server evaluates policies.

/**
 * @param {any} policy
 * @returns {any[]}
 */
export function statementsOf(policy) {
  return [policy.Statement ?? []].flat();
}

/**
 * Returns each principal that an Allow statement names. NotPrincipal counts as everyone.
 * @param {string} policy
 * @returns {{ principal: string, statement: any }[]}
 */
export function allowedPrincipals(policy) {
  return statementsOf(JSON.parse(policy))
    .filter(({ Effect }) => Effect === "Allow")
    .flatMap((statement) => {
      const { Principal = "*" } = statement;
      const principals = typeof Principal === "string" ? [Principal] : Object.values(Principal).flat();
      return principals.map((principal) => ({ principal, statement }));
    });
}
