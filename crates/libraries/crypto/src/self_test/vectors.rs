//! The known answers, each with its source. Every key here is public.

use strongroom_base::hex;

use crate::signature::MlDsaLevel;

/// The bytes that `text` spells, white space aside; none when it is not hexadecimal.
pub(super) fn bytes(text: &str) -> Vec<u8> {
    let digits: String = text.split_whitespace().collect();
    hex::decode(&digits).unwrap_or_default()
}

/// As [`bytes`], or zeros when the length is another.
pub(super) fn array<const N: usize>(text: &str) -> [u8; N] {
    bytes(text).try_into().unwrap_or([0; N])
}

// FIPS 180-4, SHA-256 example of one block.
pub(super) const SHA256_MESSAGE: &[u8] = b"abc";
pub(super) const SHA256_DIGEST: &str =
    "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";

// RFC 4231 §4.3.
pub(super) const HMAC_KEY: &[u8] = b"Jefe";
pub(super) const HMAC_MESSAGE: &[u8] = b"what do ya want for nothing?";
pub(super) const HMAC_TAG: &str =
    "5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843";

// The same case of RFC 4231 with the longer hashes.
pub(super) const HMAC_SHA384_TAG: &str = "
    af45d2e376484031617f78d2b58a6b1b9c7ef464f5a01b47e42ec3736322445e
    8e2240ca5e69e2c78b3239ecfab21649";
pub(super) const HMAC_SHA512_TAG: &str = "
    164b7a7bfcf819e2e395fbe73b56e0a387bd64222e831fd610270cd7ea250554
    9758bf75c05a994a6d034f65f8f0e6fdcaeab1a34d4a6b4b636e070a38bce737";

// RFC 4226, appendix D, count 1.
pub(super) const ONE_TIME_SEED: &[u8] = b"12345678901234567890";
pub(super) const ONE_TIME_CODE: &[u8] = b"287082";

// NIST CAVP, KDFCTR_gen.rsp (CAVS 14.4), HMAC_SHA256, BEFORE_FIXED, 32_BITS, COUNT=30.
pub(super) const KBKDF_KEY: &str =
    "c4bedbddb66493e7c7259a3bbbc25f8c7e0ca7fe284d92d431d9cd99a0d214ac";
pub(super) const KBKDF_FIXED: &str = "
    1c69c54766791e315c2cc5c47ecd3ffab87d0d273dd920e70955814c220eacac
    e6a5946542da3dfe24ff626b4897898cafb7db83bdff3c14fa46fd4b";
pub(super) const KBKDF_OUT: &str = "
    1da47638d6c9c4d04d74d4640bbd42ab814d9e8cc22f4326695239f96b0693f1
    2d0dd1152cf44430";

// RFC 5869, appendix A.1, the first 32 bytes.
pub(super) const HKDF_SECRET: [u8; 22] = [0x0b; 22];
pub(super) const HKDF_SALT: &str = "000102030405060708090a0b0c";
pub(super) const HKDF_INFO: &str = "f0f1f2f3f4f5f6f7f8f9";
pub(super) const HKDF_OUT: &str =
    "3cb25f25faacd57a90434f64d0362f2a2d2d0a90cf1a5a4c5db02d56ecc4c5bf";

// RFC 9106 §5.3.
pub(super) const ARGON2ID_OUT: &str =
    "0d640df58d78766c08c037a34a8b53c9d01ef0452d75b65eb52520e96b01e659";

// McGrew and Viega, "The Galois/Counter Mode of Operation", test case 16.
pub(super) const GCM_KEY: &str = "feffe9928665731c6d6a8f9467308308feffe9928665731c6d6a8f9467308308";
pub(super) const GCM_NONCE: &str = "cafebabefacedbaddecaf888";
pub(super) const GCM_AAD: &str = "feedfacedeadbeeffeedfacedeadbeefabaddad2";
pub(super) const GCM_PLAINTEXT: &str = "
    d9313225f88406e5a55909c5aff5269a86a7a9531534f7da2e4c303d8a318a72
    1c3c0c95956809532fcf0e2449a6b525b16aedf5aa0de657ba637b39";
pub(super) const GCM_SEALED: &str = "
    522dc1f099567d07f47f37a32a84427d643a8cdcbfe5c0c97598a2bd2555d1aa
    8cb08e48590dbb3da7b08b1056828838c5f61e6393ba7a0abcc9f662
    76fc6ece0f4e1768cddf8853bb2d551b";

// SP 800-38A appendix F.2.5, and the block of padding that CMS adds (computed with the Python package
// cryptography 48).
pub(super) const CBC_KEY: &str = "603deb1015ca71be2b73aef0857d77811f352c073b6108d72d9810a30914dff4";
pub(super) const CBC_IV: &str = "000102030405060708090a0b0c0d0e0f";
pub(super) const CBC_PLAINTEXT: &str = "
    6bc1bee22e409f96e93d7e117393172aae2d8a571e03ac9c9eb76fac45af8e51
    30c81c46a35ce411e5fbc1191a0a52eff69f2445df4f9b17ad2b417be66c3710";
pub(super) const CBC_CIPHERTEXT: &str = "
    f58c4c04d6e5f1ba779eabfb5f7bfbd69cfc4e967edb808d679f777bc6702c7d
    39f23369a9d9bacfa530e26304231461b2eb05e2c39be9fcda6c19078c6a9d1b
    3f461796d6b0d6b2e0c2a72b4d80e644";

// The key of the above as key-encryption key; computed with the Python package cryptography 48 (OpenSSL).
pub(super) const KEK: &str = CBC_KEY;
pub(super) const WRAPPED_PLAINTEXT: &str = "000102030405060708090a0b0c0d0e0f10111213";
pub(super) const WRAPPED: &str = "672c2fe56ce7bca7745e6d2c717d6491a64cb684a217b78079df64de767ffa93";

// RFC 7748 §6.1: Bob's private key, Alice's public key.
pub(super) const X25519_PRIVATE: &str =
    "5dab087e624a8a4b79e17f8b83800ee66f3bb1292618b6fd1c2f8b27ff88e0eb";
pub(super) const X25519_PEER_PUBLIC: &str =
    "8520f0098930a754748b7ddcb43ef75a0dbf3a0d26381af4eba4a98eaa9b4e6a";
pub(super) const X25519_SHARED: &str =
    "4a5d9d5ba4ce2de1728e3bf480350f25e07e21c947d19e3376f09b3c1e161742";

// From Alice to Bob, computed with the Python package cryptography 48 (OpenSSL).
pub(super) const BOX_PURPOSE: &[u8] = b"purpose";
pub(super) const BOX_PLAINTEXT: &[u8] = b"plaintext";
pub(super) const BOX_SEALED: &str = "
    8520f0098930a754748b7ddcb43ef75a0dbf3a0d26381af4eba4a98eaa9b4e6a
    3e5590357f1f08115c797d42017274f36c61b94c58cb64d327";

// secret + 53 x + ca x², computed with unbounded polynomial arithmetic in Python.
pub(super) const SHAMIR_SECRET: &str =
    "01080f161d242b323940474e555c636a71787f868d949ba2a9b0b7bec5ccd3da";
pub(super) const SHAMIR_COEFFICIENTS: [u8; 2] = [0x53, 0xca];
pub(super) const SHAMIR_XS: [u8; 3] = [1, 2, 5];
pub(super) const SHAMIR_SHARES: &str = "
    9891968f84bdb2aba0d9ded7ccc5faf3e8e1e61f140d023b30292e275c554a43
    a2abacb5be8788919ae3e4edf6ffc0c9d2dbdc252e3738010a13141d666f7079
    dbd2d5ccc7fef1e8e39a9d948f86b9b0aba2a55c574e4178736a6d641f160900";

pub(super) const SIGNED_MESSAGE: &[u8] = b"sample";

// A key pair made for this test and used nowhere else; its signatures over the message with SHA-256,
// made with `openssl dgst` 3.
pub(super) const RSA_KEY: &[u8] = include_bytes!("rsa_2048_test_key.pk8");
pub(super) const RSA_PKCS1_SIGNATURE: &[u8] = include_bytes!("rsa_2048_pkcs1_sha256_sample.sig");
pub(super) const RSA_PSS_SIGNATURE: &[u8] = include_bytes!("rsa_2048_pss_sha256_sample.sig");
// The message encrypted to it with SHA-256, made with the Python package cryptography 48 (OpenSSL).
pub(super) const RSA_OAEP_CIPHERTEXT: &[u8] = include_bytes!("rsa_2048_oaep_sha256_sample.ct");
pub(super) const RSA_PUBLIC: &str = "
    30820122300d06092a864886f70d01010105000382010f003082010a02820101
    00c3bb4f2e3209e5dbd26aa924f4373eefe8fe37d1c13a3389376cec83f71b5b
    3738732443df924b77c0353fa96daefd4a01ad6b3411ab5eda27e013c8883cc7
    38696907962700915cad9ab3099017d5f8df2d207266acfbc9d8ef07be754d12
    6d92d32b1c8cedad5371c9c394ae8a843f9f916a88f2e9edf2c981f4dbfd5bb9
    f17fd7f3e1ad4f96b9088941f48bf57757173046129e42371cf7aea6901ab7d1
    512f43277a47b921312ea157b891ecca7c283f82bc03a6803fe3d5d7c785c3b7
    9f08f576424b7968e33bae4f1192f3e76134ebf2ddc05b733ad21447b781a24a
    d8ce3b40f96d74772a5917f05306c89f8cc97ad9a2ad13198158ae6e4a34c8c6
    930203010001";

// Made with OpenSSL 3.0.19, SHA-256 of the signed message, as SubjectPublicKeyInfo and ECDSA-Sig-Value.
pub(super) const P224_PUBLIC: &str = "
    304e301006072a8648ce3d020106052b81040021033a0004a2b4291976ae1626c05122b3
    f73de85ddab423d977c10777bfadbb299243a9c4d5f3a9cf620549b41d1c5483bd8015f1
    40f8561706f12471";
pub(super) const P224_SIGNATURE: &str = "
    303e021d00c536614af9cb6bfbcf3f1432667b7d6007ea3ed868e7e0716ebf7fb3021d00
    88c62f93d1da15c792946c4703d24de5d675077cadb060c13a9ffee0";

// RFC 6979 appendix A.2.5, SHA-256 of the signed message, as SubjectPublicKeyInfo and ECDSA-Sig-Value.
pub(super) const P256_PUBLIC: &str = "
    3059301306072a8648ce3d020106082a8648ce3d030107034200
    0460fed4ba255a9d31c961eb74c6356d68c049b8923b61fa6ce669622e60f29fb6
    7903fe1008b8bc99a41ae9e95628bc64f2f1b20c2d7e9f5177a3c294d4462299";
pub(super) const P256_SIGNATURE: &str = "
    3046022100efd48b2aacb6a8fd1140dd9cd45e81d69d2c877b56aaf991c34d0ea84eaf3716
    022100f7cb1c942d657c41d436c7a1b6e29f65f3e900dbb9aff4064dc4ab2f843acda8";

// Made with the Python package cryptography 50 (OpenSSL); the public key as SubjectPublicKeyInfo. The secret for the
// ciphertext with its first bit flipped is SHAKE-256 of z and that (FIPS 203 algorithm 18).
pub(super) const ML_KEM_SEED: &str = "
    000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f
    202122232425262728292a2b2c2d2e2f303132333435363738393a3b3c3d3e3f";
pub(super) const ML_KEM_PUBLIC_SHA256: &str =
    "c23e23dd3d485a9256cda09358a4a286e00b373db10761eadf99f710649ca31c";
pub(super) const ML_KEM_CIPHERTEXT: &[u8] = include_bytes!("ml_kem_768.ct");
pub(super) const ML_KEM_SHARED: &str =
    "adbe396ff5983b8f100130269a8353437874c22bbf7aeff3bca92562b096def9";
pub(super) const ML_KEM_REJECTED: &str =
    "ee7e3bf620a2001a8d43353a63558bfa7117f8700fb29e74a5b91a120e89c3ef";

// GB/T 32918.5-2017, annex A.2, encoded as DER.
pub(super) const SM2_MESSAGE: &[u8] = b"message digest";
pub(super) const SM2_PUBLIC: &str = "
    3059301306072a8648ce3d020106082a811ccf5501822d034200
    0409f9df311e5421a150dd7d161e4bc5c672179fad1833fc076bb08ff356f35020
    ccea490ce26775a52dc6ea718cc1aa600aed05fbf35e084a6632f6072da9ad13";
pub(super) const SM2_SIGNATURE: &str = "
    3046022100f5a03b0648d2c4630eeac513e1bb81a15944da3827d5b74143ac7eaceee720b3
    022100b1b6aa29df212fd8763182bc0d421ca1bb9038fd1f7f42d4840b69c485bbc1aa";

// RFC 6979 appendix A.2.6, SHA-384 of the signed message.
pub(super) const P384_PUBLIC: &str = "
    3076301006072a8648ce3d020106052b8104002203620004ec3a4e415b4e19a456861802
    9f427fa5da9a8bc4ae92e02e06aae5286b300c64def8f0ea9055866064a254515480bc13
    8015d9b72d7d57244ea8ef9ac0c621896708a59367f9dfb9f54ca84b3f1c9db1288b231c
    3ae0d4fe7344fd2533264720";
pub(super) const P384_SIGNATURE: &str = "
    306602310094edbb92a5ecb8aad4736e56c691916b3f88140666ce9fa73d64c4ea95ad13
    3c81a648152e44acf96e36dd1e80fabe4602310099ef4aeb15f178cea1fe40db2603138f
    130e740a19624526203b6351d0a3a94fa329c145786e679e7b82c71a38628ac8";

// RFC 6979 appendix A.2.7, SHA-512 of the signed message.
pub(super) const P521_PUBLIC: &str = "
    30819b301006072a8648ce3d020106052b81040023038186000401894550d0785932e00e
    aa23b694f213f8c3121f86dc97a04e5a7167db4e5bcd371123d46e45db6b5d5370a7f20f
    b633155d38ffa16d2bd761dcac474b9a2f5023a400493101c962cd4d2fddf782285e6458
    4139c2f91b47f87ff82354d6630f746a28a0db25741b5b34a828008b22acc23f924faafb
    d4d33f81ea66956dfeaa2bfdfcf5";
pub(super) const P521_SIGNATURE: &str = "
    308187024200c328fafcbd79dd77850370c46325d987cb525569fb63c5d3bc53950e6d4c
    5f174e25a1ee9017b5d450606add152b534931d7d4e8455cc91f9b15bf05ec36e377fa02
    41617cce7cf5064806c467f678d3b4080d6f1cc50af26ca209417308281b68af282623ea
    a63e5b5c0723d8b8c37ff0777b1a20f8ccb1dccc43997f1ee0e44da4a67a";

// SHA-256 of the signed message, made with the Python package cryptography 50 (OpenSSL).
pub(super) const SECP256K1_PUBLIC: &str = "
    3056301006072a8648ce3d020106052b8104000a034200043d97508722bd468da75b858f
    500236b35309265379ac4d7ce0568f77d1183118e2469c5ac0614dabb3bbc022e1e00096
    c7328d5ef2b547a9439e9c6899dc1820";
pub(super) const SECP256K1_SIGNATURE: &str = "
    304502203207fed51baa97d57d38d88715867bff204fb630694e87eaf16c149776062089
    0221008ef30cc3100422b5b1e6f83ba84659ddb3c364f92fdd4f10392df79dc33d829d";

// RFC 5903 §8.1; the initiator's private key as PKCS#8 without the public key.
pub(super) const ECDH_PRIVATE: &str = "
    3041020100301306072a8648ce3d020106082a8648ce3d030107042730250201010420
    c88f01f510d9ac3f70a292daa2316de544e9aab8afe84049c62a9c57862d1433";
pub(super) const ECDH_PEER: &str = "
    3059301306072a8648ce3d020106082a8648ce3d03010703420004d12dfb5289c8d4f812
    08b70270398c342296970a0bccb74c736fc7554494bf6356fbf3ca366cc23e8157854c13
    c58d6aac23f046ada30f8353e74f33039872ab";
pub(super) const ECDH_SHARED: &str = "
    d6840f6b42f6edafd13116e0e12565202fef8e9ece7dce03812464d04b9442de";

// RFC 8032 §7.1, TEST 2.
pub(super) const ED25519_SEED: &str =
    "4ccd089b28ff96da9db6c346ec114e0f5b8a319f35aba624da8cf6ed4fb8a6fb";
pub(super) const ED25519_PUBLIC: &str =
    "3d4017c3e843895a92b70aa74d1b7ebc9c982ccf2ec4968cc0cd55f12af4660c";
pub(super) const ED25519_MESSAGE: &[u8] = &[0x72];
pub(super) const ED25519_SIGNATURE: &str = "
    92a009a9f0d4cab8720e820b5f642540a2b27b5416503f8fb3762223ebdb69da
    085ac1e43e15996e458f3613d0f11d8c387b2eaeb4302aeeb00d291612bb0c00";

// RFC 8032 §7.3, TEST abc.
pub(super) const ED25519PH_SEED: &str =
    "833fe62409237b9d62ec77587520911e9a759cec1d19755b7da901b96dca3d42";
pub(super) const ED25519PH_PUBLIC: &str =
    "ec172b93ad5e563bf4932c70e1245034c35467ef2efd4d64ebf819683467e2bf";
pub(super) const ED25519PH_MESSAGE: &[u8] = b"abc";
pub(super) const ED25519PH_SIGNATURE: &str = "
    98a70222f0b8121aa9d30f813d683f809e462b469c7ff87639499bb94e6dae41
    31f85042463c2a355a2003d062adf5aaa10b8c61e636062aaad11c2a26083406";

// Made with the Python package cryptography 50 (OpenSSL): the SHA-256 of the public keys as SubjectPublicKeyInfo, and the
// signature of ML-DSA-44.
pub(super) const ML_DSA_SEED: [u8; 32] = [7; 32];
pub(super) const ML_DSA_PUBLIC_SHA256: [(MlDsaLevel, &str); 3] = [
    (
        MlDsaLevel::MlDsa44,
        "3dd001c79c2c44603705fe62265caea3905da0a1b84d400561492377835ddd12",
    ),
    (
        MlDsaLevel::MlDsa65,
        "84c7bb18d0b5cd9b177ea26de1aaf13fd2640f8a164393a2ef1547dbe857f3ef",
    ),
    (
        MlDsaLevel::MlDsa87,
        "6673208f81a5373249759f13f5b1167930c2ae8f40cec84a5980027b5b7a315f",
    ),
];
pub(super) const ML_DSA_MU: [u8; 64] = [0x2b; 64];
pub(super) const ML_DSA_SIGNATURE: &[u8] = include_bytes!("ml_dsa_44_sample.sig");
