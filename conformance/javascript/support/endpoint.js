// Import this before you create a client from the environment: without an endpoint, the SDK would call AWS.

if (!process.env.AWS_ENDPOINT_URL) {
  throw new Error(
    "AWS_ENDPOINT_URL is not set; run `cargo xtask conform javascript`, " +
      "or export the variables that `strongroom dev` prints",
  );
}
