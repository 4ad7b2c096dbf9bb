#define LIBRARY_NAMES "libcrypt.so.1", "libcrypt.so.2"
#define LIBRARY_PACKAGE "libcrypt1"
#define LIBRARY_RHEL_PACKAGE "libxcrypt"
#define LAZY_LOADER "serai_crypt_load"
#define LAZY_FUNCTIONS(DO) DO(crypt_rn)
#include "../lazy_library.h"

LAZY_HIDDEN void serai_crypt_load(void);
void serai_crypt_load(void) { lazy_load_or_exit(); }

const char *serai_crypt_try_load(void);
const char *serai_crypt_try_load(void) { return lazy_try_load(); }
