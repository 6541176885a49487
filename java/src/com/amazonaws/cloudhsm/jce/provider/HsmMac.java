package com.amazonaws.cloudhsm.jce.provider;

import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttribute;
import java.security.InvalidAlgorithmParameterException;
import java.security.InvalidKeyException;
import java.security.Key;
import java.security.spec.AlgorithmParameterSpec;
import javax.crypto.MacSpi;
import strongroom.jce.Hash;
import strongroom.jce.HsmException;
import strongroom.jce.Mechanism;
import strongroom.jce.Pkcs11;
import strongroom.jce.SecretBuffer;

/** HMAC and AES-CMAC. The message is buffered until it is complete. */
final class HsmMac extends MacSpi {
    private final Token token;
    /** Null for AES-CMAC. */
    private final Hash hash;
    private final SecretBuffer message = new SecretBuffer();
    private final Readiness readiness = new Readiness("init()");
    /** Null after a failed initialization. */
    private CloudHsmKey key;

    HsmMac(Token token, Hash hash) {
        this.token = token;
        this.hash = hash;
    }

    @Override
    protected int engineGetMacLength() {
        return hash == null ? HsmCipher.AES_BLOCK_BYTES : hash.bytes;
    }

    @Override
    protected void engineInit(Key key, AlgorithmParameterSpec spec)
            throws InvalidKeyException, InvalidAlgorithmParameterException {
        readiness.revoke();
        this.key = null;
        if (spec != null) {
            throw new InvalidAlgorithmParameterException("a MAC takes no parameters");
        }
        // As in AWS CloudHSM, HMAC also takes an AES key.
        boolean isAes = hash == null || token.own(key).type() == Pkcs11.CKK_AES;
        int type = isAes ? Pkcs11.CKK_AES : Pkcs11.CKK_GENERIC_SECRET;
        this.key = token.usable(key, type, KeyAttribute.SIGN);
        engineReset();
    }

    @Override
    protected void engineUpdate(byte input) {
        message.append(input);
    }

    @Override
    protected void engineUpdate(byte[] input, int offset, int length) {
        message.append(input, offset, length);
    }

    @Override
    protected byte[] engineDoFinal() {
        readiness.consume();
        Mechanism mechanism =
                hash == null ? Mechanism.of(Pkcs11.CKM_AES_CMAC) : Mechanism.hmac(hash);
        byte[] data = message.take(message.size());
        try {
            byte[] mac = token.hsm().sign(mechanism, key.handle(), data);
            readiness.grant();
            return mac;
        } catch (HsmException e) {
            throw Failures.unchecked(e);
        } finally {
            SecretBuffer.wipe(data);
        }
    }

    @Override
    protected void engineReset() {
        message.clear();
        if (key != null) {
            readiness.grant();
        }
    }
}
