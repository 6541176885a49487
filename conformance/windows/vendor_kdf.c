/* The vendor header's structures. It defines them only without a PKCS#11 3 header. */

typedef unsigned long CK_ULONG, CK_MECHANISM_TYPE;

#include <cloudhsm_pkcs11_vendor_defs.h>

void *vendor_kdf_parameters(CK_MECHANISM_TYPE prf, CK_ULONG *length) {
    static CK_SP800_108_COUNTER_FORMAT counter = {32};
    static CK_SP800_108_DKM_LENGTH_FORMAT key_length = {SP800_108_DKM_LENGTH_SUM_OF_KEYS, 32};
    static CK_PRF_DATA_PARAM parts[] = {
        {SP800_108_COUNTER_FORMAT, &counter, sizeof counter},
        {SP800_108_PRF_LABEL, "label", 5},
        {SP800_108_PRF_CONTEXT, "context", 7},
        {SP800_108_DKM_FORMAT, &key_length, sizeof key_length},
    };
    static CK_SP800_108_KDF_PARAMS parameters = {0, 4, parts};
    parameters.prftype = prf;
    *length = sizeof parameters;
    return &parameters;
}
