/**
 * The Java provider's access to the HSM. It knows nothing of the JCA, and is not for applications.
 *
 * <p>Every call is one complete operation in {@code libstrongroom_pkcs11.so}, whose module {@code
 * java} defines the messages. No state remains there between calls, except the login.
 */
package strongroom.jce;
