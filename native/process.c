/* Ties the life of this process to that of its parent. */
#include "helpers.h"
#include "parts.h"

#if defined(__linux__)
#include <signal.h>
#include <sys/prctl.h>

/* endWithParent(): void. The kernel kills this process when its parent ends, even if this process is frozen then. */
static napi_value end_with_parent_call(napi_env env, napi_callback_info info) {
  (void) env;
  (void) info;
  prctl(PR_SET_PDEATHSIG, (unsigned long) SIGKILL, 0UL, 0UL, 0UL);

  return NULL;
}

bool add_process(napi_env env, napi_value exports) {
  const napi_property_descriptor properties[] = {
    { "endWithParent", NULL, end_with_parent_call, NULL, NULL, NULL, napi_enumerable, NULL }
  };

  return add_part(env, exports, "process", properties, sizeof properties / sizeof properties[0]);
}
#else
/* Other systems have no such call. */
bool add_process(napi_env env, napi_value exports) {
  (void) env;
  (void) exports;

  return true;
}
#endif
