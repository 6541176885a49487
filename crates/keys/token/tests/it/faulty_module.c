/* A PKCS#11 module that forwards to $FAULTY_INNER. It misbehaves while a file with the name of a
 * fault exists in $FAULTY_FOLDER, and appends one byte for each login to the file `logins` there. */

#include <dlfcn.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/random.h>
#include <unistd.h>

typedef unsigned long ck_ulong;
typedef ck_ulong (*function)(ck_ulong, ck_ulong, ck_ulong, ck_ulong);
typedef ck_ulong (*function5)(ck_ulong, ck_ulong, ck_ulong, ck_ulong, ck_ulong);
typedef ck_ulong (*function8)(ck_ulong, ck_ulong, ck_ulong, ck_ulong, ck_ulong, ck_ulong, ck_ulong, ck_ulong);

/* Positions in CK_FUNCTION_LIST. */
enum { GET_TOKEN_INFO = 6, GET_MECHANISM_INFO = 8, LOGIN = 18, ENCRYPT_INIT = 29, DECRYPT_INIT = 33,
       DECRYPT = 34, FIND_OBJECTS_INIT = 26, SIGN_INIT = 42, GENERATE_KEY_PAIR = 59, FUNCTIONS = 68 };
enum { CKM_AES_GCM = 0x1087, CKR_MECHANISM_INVALID = 0x70, CKR_MECHANISM_PARAM_INVALID = 0x71,
       CKA_ID = 0x102, CKR_ATTRIBUTE_VALUE_INVALID = 0x13,
       CKA_LABEL = 3, CKA_KEY_TYPE = 0x100, CKA_DERIVE = 0x10c,
       CKR_ATTRIBUTE_TYPE_INVALID = 0x12, CKR_TEMPLATE_INCOMPLETE = 0xd0,
       CKF_USER_PIN_COUNT_LOW = 0x10000, CKF_USER_PIN_FINAL_TRY = 0x20000 };

static struct list { unsigned char version[2]; function at[FUNCTIONS]; } inner, outer;
struct token_info { char names[96]; ck_ulong flags; };
struct attribute { ck_ulong type; void *value; ck_ulong length; };
struct gcm { unsigned char *iv; ck_ulong iv_length, iv_bits; };
struct mechanism { ck_ulong type; struct gcm *gcm; };

static FILE *open_file(const char *name, const char *mode) {
    char path[4096];
    snprintf(path, sizeof path, "%s/%s", getenv("FAULTY_FOLDER"), name);
    return fopen(path, mode);
}

static int has(const char *fault) {
    FILE *file = open_file(fault, "r");
    return file && !fclose(file);
}

static void fail(const char *hang, const char *crash) {
    if (has(crash)) raise(SIGKILL);
    if (has(hang)) for (;;) pause();
}

/* The file has a line of 8 hexadecimal digits for each call, the first call last. Each call removes
 * its line, and fails with that code unless it is 0. */
static ck_ulong scripted(const char *name) {
    ck_ulong rv = 0;
    FILE *file = open_file(name, "r+");
    if (!file) return 0;
    if (flock(fileno(file), LOCK_EX)) abort();
    if (!fseek(file, -9, SEEK_END)) {
        long rest = ftell(file);
        if (fscanf(file, "%lx", &rv) != 1 || ftruncate(fileno(file), rest)) abort();
    }
    fclose(file);
    return rv;
}

static ck_ulong get_token_info(ck_ulong slot, ck_ulong info, ck_ulong c, ck_ulong d) {
    ck_ulong rv = inner.at[GET_TOKEN_INFO](slot, info, c, d);
    if (has("final-try")) ((struct token_info *)info)->flags |= CKF_USER_PIN_FINAL_TRY;
    if (has("no-count")) ((struct token_info *)info)->flags &= ~(ck_ulong)CKF_USER_PIN_COUNT_LOW;
    return rv;
}

static ck_ulong get_mechanism_info(ck_ulong slot, ck_ulong type, ck_ulong info, ck_ulong d) {
    if (type == CKM_AES_GCM && has("no-gcm")) return CKR_MECHANISM_INVALID;
    return inner.at[GET_MECHANISM_INFO](slot, type, info, d);
}

static ck_ulong login(ck_ulong session, ck_ulong user, ck_ulong pin, ck_ulong length) {
    FILE *logins = open_file("logins", "a");
    fputc('.', logins);
    fclose(logins);
    while (has("slow-login")) usleep(1000);
    ck_ulong rv = scripted("C_Login");
    if (!rv) rv = inner.at[LOGIN](session, user, pin, length);
    fail("hang-in-login", "crash-in-login");
    return rv;
}

static ck_ulong encrypt_init(ck_ulong session, ck_ulong mechanism, ck_ulong key, ck_ulong d) {
    struct gcm *gcm = ((struct mechanism *)mechanism)->gcm;
    fail("hang", "crash");
    if (has("short-iv") && gcm->iv_length != 12) return CKR_MECHANISM_PARAM_INVALID;
    if (has("refuse-iv") && gcm->iv_bits != 0) return CKR_MECHANISM_PARAM_INVALID;
    if (has("write-iv") && getrandom(gcm->iv, gcm->iv_length, 0) < 0) abort();
    ck_ulong rv = scripted("C_EncryptInit");
    return rv ? rv : inner.at[ENCRYPT_INIT](session, mechanism, key, d);
}

static ck_ulong decrypt_init(ck_ulong session, ck_ulong mechanism, ck_ulong key, ck_ulong d) {
    fail("hang", "crash");
    if (has("slow-decrypt")) usleep(600000);
    return inner.at[DECRYPT_INIT](session, mechanism, key, d);
}

static ck_ulong sign_init(ck_ulong session, ck_ulong mechanism, ck_ulong key, ck_ulong d) {
    fail("hang", "crash");
    ck_ulong rv = scripted("C_SignInit");
    return rv ? rv : inner.at[SIGN_INIT](session, mechanism, key, d);
}

/* The inner call comes first, because it ends the operation. */
static ck_ulong decrypt(ck_ulong session, ck_ulong data, ck_ulong length, ck_ulong out, ck_ulong out_length) {
    ck_ulong rv = ((function5)inner.at[DECRYPT])(session, data, length, out, out_length);
    ck_ulong fault = out ? scripted("C_Decrypt") : 0;
    return fault ? fault : rv;
}

/* A scripted failure leaves the keys behind, as a lost reply does. */
static ck_ulong generate_key_pair(ck_ulong session, ck_ulong mechanism, ck_ulong public, ck_ulong public_count,
                                  ck_ulong private, ck_ulong count, ck_ulong public_key, ck_ulong private_key) {
    int has_type = 0;
    for (ck_ulong index = 0; index < count; index++) {
        struct attribute *attribute = (struct attribute *)private + index;
        has_type |= attribute->type == CKA_KEY_TYPE;
        if (attribute->type == CKA_LABEL && attribute->length > 62 && has("short-labels"))
            return CKR_ATTRIBUTE_VALUE_INVALID;
        if (attribute->type == CKA_DERIVE && has("no-derive")) return CKR_ATTRIBUTE_TYPE_INVALID;
    }
    if (!has_type && has("needs-type")) return CKR_TEMPLATE_INCOMPLETE;
    ck_ulong rv = ((function8)inner.at[GENERATE_KEY_PAIR])(session, mechanism, public, public_count, private, count,
                                                           public_key, private_key);
    return rv ? rv : scripted("C_GenerateKeyPair");
}

/* With `bad-object`, every search for the first CKA_ID that was searched for fails. */
static ck_ulong find_objects_init(ck_ulong session, ck_ulong template, ck_ulong count, ck_ulong d) {
    static unsigned char bad[64];
    static ck_ulong bad_length;
    for (ck_ulong index = 0; index < count; index++) {
        struct attribute *id = (struct attribute *)template + index;
        if (id->type != CKA_ID || id->length > sizeof bad || !has("bad-object")) continue;
        if (!bad_length) memcpy(bad, id->value, bad_length = id->length);
        if (!memcmp(bad, id->value, id->length)) return CKR_ATTRIBUTE_VALUE_INVALID;
    }
    return inner.at[FIND_OBJECTS_INIT](session, template, count, d);
}

ck_ulong C_GetFunctionList(struct list **out) {
    void *module = dlopen(getenv("FAULTY_INNER"), RTLD_NOW);
    ck_ulong (*get)(struct list **) = module ? dlsym(module, "C_GetFunctionList") : NULL;
    if (!get || get(out)) abort();
    outer = inner = **out;
    outer.at[GET_TOKEN_INFO] = get_token_info;
    outer.at[GET_MECHANISM_INFO] = get_mechanism_info;
    outer.at[LOGIN] = login;
    outer.at[ENCRYPT_INIT] = encrypt_init;
    outer.at[DECRYPT_INIT] = decrypt_init;
    outer.at[SIGN_INIT] = sign_init;
    outer.at[FIND_OBJECTS_INIT] = find_objects_init;
    outer.at[DECRYPT] = (function)decrypt;
    outer.at[GENERATE_KEY_PAIR] = (function)generate_key_pair;
    *out = &outer;
    return 0;
}
