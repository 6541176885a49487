package strongroom.jce;

/**
 * An object of the HSM.
 *
 * @param handle its handle, which for a token key is the same in all HSMs of the cluster
 * @param attributes its attributes when it was fetched, without any key material
 */
public record HsmObject(long handle, Attributes attributes) {}
