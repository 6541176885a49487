package com.amazonaws.cloudhsm.jce.provider;

import java.math.BigInteger;
import java.security.AlgorithmParameters;
import java.security.InvalidAlgorithmParameterException;
import java.security.spec.AlgorithmParameterSpec;
import java.util.Arrays;
import javax.crypto.BadPaddingException;
import javax.crypto.Cipher;
import javax.crypto.IllegalBlockSizeException;
import javax.crypto.spec.IvParameterSpec;
import strongroom.jce.HsmException;
import strongroom.jce.Mechanism;
import strongroom.jce.Pkcs11;
import strongroom.jce.SecretBuffer;

/** AES in ECB, CBC or CTR mode. The chaining value and the padding are handled here. */
final class BlockCipher extends HsmCipher {
    enum Transformation {
        ECB("AES/ECB/NoPadding"),
        ECB_PADDED("AES/ECB/PKCS5Padding"),
        CBC("AES/CBC/NoPadding"),
        CBC_PADDED("AES/CBC/PKCS5Padding"),
        CTR("AES/CTR/NoPadding");

        final String standardName;

        Transformation(String standardName) {
            this.standardName = standardName;
        }
    }

    private final Token token;
    private final Transformation kind;
    private final boolean isPadded;
    private final boolean hasIv;
    private byte[] iv;
    /** The IV or counter block for the next part of the message. */
    private byte[] chain;

    BlockCipher(Token token, Transformation kind) {
        super(token, Pkcs11.CKK_AES);
        this.token = token;
        this.kind = kind;
        isPadded = kind == Transformation.ECB_PADDED || kind == Transformation.CBC_PADDED;
        hasIv = kind != Transformation.ECB && kind != Transformation.ECB_PADDED;
    }

    @Override
    boolean supports(int mode) {
        return mode == Cipher.ENCRYPT_MODE || mode == Cipher.DECRYPT_MODE
                || mode == Cipher.UNWRAP_MODE && kind == Transformation.CBC;
    }

    @Override
    void configure(AlgorithmParameterSpec spec) throws InvalidAlgorithmParameterException {
        if (!hasIv) {
            if (spec != null) {
                throw new InvalidAlgorithmParameterException("ECB takes no parameters");
            }
        } else if (spec == null && encrypts()) {
            iv = new HsmRandom(token).engineGenerateSeed(AES_BLOCK_BYTES);
        } else if (
                spec instanceof IvParameterSpec given && given.getIV().length == AES_BLOCK_BYTES) {
            iv = given.getIV();
        } else {
            throw new InvalidAlgorithmParameterException("pass an IvParameterSpec of 16 bytes");
        }
    }

    @Override
    Class<IvParameterSpec> parameterType() {
        return IvParameterSpec.class;
    }

    @Override
    Mechanism mechanism() throws HsmException {
        return switch (kind) {
            case ECB, ECB_PADDED -> Mechanism.of(Pkcs11.CKM_AES_ECB);
            case CBC, CBC_PADDED -> Mechanism.cbc(chain);
            case CTR -> Mechanism.ctr(chain);
        };
    }

    @Override
    int outputBytes(int inputBytes) {
        return isPadded && encrypts() ? wholeBlocks(inputBytes) + AES_BLOCK_BYTES : inputBytes;
    }

    /** Holds back the last block of a padded ciphertext. */
    @Override
    int readyBytes(int pendingBytes) {
        return wholeBlocks(isPadded && !encrypts() ? Math.max(pendingBytes - 1, 0) : pendingBytes);
    }

    @Override
    byte[] process(byte[] input) throws HsmException {
        byte[] output = transform(input);
        if (kind == Transformation.CTR) {
            BigInteger blocks = BigInteger.valueOf(input.length / AES_BLOCK_BYTES);
            chain = lastBlock(new BigInteger(1, chain).add(blocks).setBit(128).toByteArray());
        } else if (hasIv) {
            chain = lastBlock(encrypts() ? output : input);
        }
        return output;
    }

    @Override
    byte[] finish(byte[] input)
            throws HsmException, IllegalBlockSizeException, BadPaddingException {
        if (isPadded && encrypts()) {
            byte[] padded = Arrays.copyOf(input, outputBytes(input.length));
            Arrays.fill(padded, input.length, padded.length, (byte) (padded.length - input.length));
            try {
                return transform(padded);
            } finally {
                SecretBuffer.wipe(padded);
            }
        }
        if (kind != Transformation.CTR && input.length % AES_BLOCK_BYTES != 0
            || isPadded && input.length == 0) {
            throw new IllegalBlockSizeException("the input must consist of 16-byte blocks");
        }
        byte[] output = input.length == 0 ? new byte[0] : transform(input);
        return isPadded ? unpad(output) : output;
    }

    @Override
    void restart() {
        chain = iv;
    }

    @Override
    protected byte[] engineGetIV() {
        return iv == null ? null : iv.clone();
    }

    @Override
    protected AlgorithmParameters engineGetParameters() {
        return iv == null ? null : Jdk.parameters("AES", new IvParameterSpec(iv));
    }

    /** Checks the padding in constant time, and wipes its argument. */
    private static byte[] unpad(byte[] padded) throws BadPaddingException {
        int count = Byte.toUnsignedInt(padded[padded.length - 1]);
        int wrong = ((count - 1) | (AES_BLOCK_BYTES - count)) >> 31;
        for (int back = 0; back < AES_BLOCK_BYTES; back++) {
            int isPadding = (back - count) >> 31;
            wrong |= isPadding & (Byte.toUnsignedInt(padded[padded.length - 1 - back]) ^ count);
        }
        try {
            if (wrong != 0) {
                throw new BadPaddingException(
                        "the ciphertext was altered, or its key or IV differs");
            }
            return Arrays.copyOf(padded, padded.length - count);
        } finally {
            SecretBuffer.wipe(padded);
        }
    }

    private static byte[] lastBlock(byte[] bytes) {
        return Arrays.copyOfRange(bytes, bytes.length - AES_BLOCK_BYTES, bytes.length);
    }

    private static int wholeBlocks(int bytes) {
        return bytes - bytes % AES_BLOCK_BYTES;
    }
}
