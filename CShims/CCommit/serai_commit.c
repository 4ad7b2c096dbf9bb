// make writes commit.h for release builds. SwiftPM compiles a module again whenever a C file below it has changed, so debug builds
// leave the header out: each commit would cost them the CLI, the agent and their tests.
#include "CCommit.h"

#ifdef DEBUG
#define SERAI_COMMIT "debug"
#elif __has_include("commit.h")
#include "commit.h"
#else
#define SERAI_COMMIT "unknown"
#endif

const char *serai_commit(void) { return SERAI_COMMIT; }
