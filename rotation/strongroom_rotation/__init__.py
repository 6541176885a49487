"""Runs Secrets Manager rotation functions without Lambda. See docs/operations/secret-rotation.md."""
