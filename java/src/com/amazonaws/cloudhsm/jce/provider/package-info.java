/**
 * Strongroom's JCE provider, with the class names and documented behaviour of AWS CloudHSM's Client
 * SDK 5. It contains no code of AWS.
 *
 * <p>Providers and keys are thread-safe. As elsewhere in the JCA, each cipher, signature or other
 * engine belongs to one thread at a time.
 */
package com.amazonaws.cloudhsm.jce.provider;
